// A user's training program that takes exact steps (synchronous data-parallel steps, see
// step_loops.h) keeps its model in its own memory. When that state goes to another node or into a
// checkpoint, the runtime adds this note. It says where in the program the state was saved, and
// holds what a process needs to replay the program up to there.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/steps/messages.h"

namespace hemiola::runtime {

struct StateNote {
  uint64_t model_digest = 0;   // as digest_of()
  uint32_t pass = 0;           // how many collective operations, such as sum(), were complete
  steps::OpenStep open;        // the first step that was not complete
  uint32_t micro_batches = 0;  // how many that step has, if the program had reached it
  // The state was saved directly after the last collective operation. Otherwise it was saved when
  // the program had come to the next step or operation.
  bool follows_operation = false;
  steps::StepOutcome last_step;  // the results, other than tensors, of the last complete step
  // Snapshots of the program's loop counters and variables that the other nodes have not got yet.
  std::vector<RestartPoint> restart_points;
};

// A hash of the tensors and the identity of a model, which must be the same in a checkpoint and in
// the program that resumes from it.
uint64_t digest_of(const ExactModel& model);

std::string encode_state_note(const StateNote& note);
// Throws Error if the bytes are damaged.
StateNote decode_state_note(const std::string& bytes);

}  // namespace hemiola::runtime
