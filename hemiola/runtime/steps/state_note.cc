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

std::string encode_state_note(const StateNote& note) {
  Writer out;
  out.put(note.model_digest);
  note.open.write(out);
  out.put(note.is_in_step);
  note.last_step.write(out);
  const Bytes bytes = std::move(out).take();
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

StateNote decode_state_note(const std::string& bytes) {
  Reader in(std::as_bytes(std::span(bytes)));
  StateNote note{in.get<uint64_t>(), steps::OpenStep::read(in), in.get<bool>(),
                 steps::StepOutcome::read(in)};
  if (in.finished()) return note;
  throw Error("the record of the steps in the checkpoint is damaged; resume from an older one");
}

}  // namespace hemiola::runtime
