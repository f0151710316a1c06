#include "hemiola/runtime/steps/state_note.h"

#include "hemiola/core/random.h"
#include "hemiola/error.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::runtime {

uint64_t digest_of(const ExactModel& model, const std::string& identity) {
  uint64_t digest = hash_bytes(identity);
  for (const SummedTensor& tensor : model.tensors) {
    digest = mix(mix(digest, hash_bytes(tensor.name)), tensor.size);
  }
  return digest;
}

StateNote decode_state_note(const std::string& bytes) {
  if (const auto note = try_decode<StateNote>(bytes)) return *note;
  throw Error("the record of the steps in the checkpoint is damaged; resume from an older one");
}

uint64_t steps_in_state_note(const std::string& bytes) {
  return bytes.empty() ? 0 : decode_state_note(bytes).open.step;
}

}  // namespace hemiola::runtime
