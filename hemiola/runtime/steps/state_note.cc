#include "hemiola/runtime/steps/state_note.h"

#include <string_view>

#include "hemiola/core/random.h"
#include "hemiola/error.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::runtime {
namespace {

std::string lines_of_identity(std::string text, bool as_in_0_4) {
  constexpr std::string_view kMark = " (in 0.4)";
  const size_t at = text.find(kMark);
  if (at == text.npos) return text;
  return text.erase(at, as_in_0_4 ? kMark.size() : text.find('\n', at) - at);
}

uint64_t digest_of_model(const ExactModel& model, bool as_in_0_4) {
  uint64_t digest = hash_bytes(lines_of_identity(model.identity, as_in_0_4));
  for (const SummedTensor& tensor : model.tensors) {
    digest = mix(mix(digest, hash_bytes(tensor.name)), tensor.size);
  }
  return digest;
}

}  // namespace

std::string identity_of(const ExactModel& model) {
  return lines_of_identity(model.identity, false);
}
uint64_t digest_of(const ExactModel& model) { return digest_of_model(model, false); }
uint64_t digest_in_version_0_4(const ExactModel& model) { return digest_of_model(model, true); }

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
