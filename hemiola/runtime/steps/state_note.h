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

  auto fields() {
    return std::tuple_cat(std::tie(model_digest, open, is_in_step), last_step.lasting_fields());
  }
};

// Of the tensors' names and sizes, and of one of the model's identities.
uint64_t digest_of(const ExactModel& model, const std::string& identity);

// Throws Error if the bytes are damaged.
StateNote decode_state_note(const std::string& bytes);

// The steps that were complete. A program without steps writes no note, which gives 0.
uint64_t steps_in_state_note(const std::string& bytes);

}  // namespace hemiola::runtime
