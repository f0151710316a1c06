// What the runtime adds to the state of a program with exact steps (step_loops.h), when that state
// goes to another node or into a checkpoint: where in the program it was saved, and what a process
// needs to replay the program up to there.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/steps/messages.h"

namespace hemiola::runtime {

struct StateNote {
  uint64_t model_digest = 0;   // as digest_of()
  uint32_t pass = 0;           // the collective operations that were complete
  steps::OpenStep open;        // the first step that was not
  uint32_t micro_batches = 0;  // of that step, if the program had come to it
  // The state was saved directly after the last collective operation. Otherwise it was saved when
  // the program had come to the next step or operation.
  bool follows_operation = false;
  steps::StepOutcome last_step;
  std::vector<RestartPoint> restart_points;  // those that are not in the progress log yet
};

// A hash of the tensors and the identity of a model, which a checkpoint must share with a program.
uint64_t digest_of(const ExactModel& model);

std::string encode_state_note(const StateNote& note);
// Throws Error if the bytes are damaged.
StateNote decode_state_note(const std::string& bytes);

}  // namespace hemiola::runtime
