// What goes with the state of a program with steps, to another node or into a checkpoint.
#pragma once

#include <cstdint>
#include <string>

#include "hemiola/steps/messages.h"

namespace hemiola::runtime {

struct StateNote {
  uint64_t model_digest = 0;
  steps::OpenStep open;
  bool is_in_step = false;  // the program had begun that step's micro-batches
  steps::StepOutcome last_step;
};

// ExactModel::identity without what follows " (in 0.4)" in one of its lines. That was a part of it
// in that version, and now serves only to recognise its checkpoints.
std::string identity_of(const ExactModel& model);
// Of the tensors' names and sizes, and of the identity.
uint64_t digest_of(const ExactModel& model);
uint64_t digest_in_version_0_4(const ExactModel& model);

std::string encode_state_note(const StateNote& note);
// Throws Error if the bytes are damaged.
StateNote decode_state_note(const std::string& bytes);

}  // namespace hemiola::runtime
