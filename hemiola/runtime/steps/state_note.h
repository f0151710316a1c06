// A StateNote is the metadata that accompanies the saved state of a user's training program.
//
// It is used for programs that keep the model in their own memory and take *exact steps*, which are
// synchronous data-parallel steps whose result does not depend on the number of nodes
// (step_loops.h). Hemiola adds the note when the program's state goes to another node or into a
// checkpoint. The note says where in the program the state was saved. It also holds what the
// process that receives the state needs in order to run the program again up to that point.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/steps/messages.h"

namespace hemiola::runtime {

struct StateNote {
  uint64_t model_digest = 0;  // the result of digest_of()
  uint32_t pass = 0;          // how many collective operations, such as sum(), were complete
  steps::OpenStep open;       // the first step that was not complete
  // The number of micro-batches (parts of the batch) of that step, if the program had reached it.
  uint32_t micro_batches = 0;
  // If true, the state was saved directly after the last collective operation. Otherwise it was
  // saved when the program had come to the next step or operation.
  bool follows_operation = false;
  // The results of the last complete step, such as its number of examples, but not the summed
  // tensors.
  steps::StepOutcome last_step;
  // A RestartPoint holds what a process needs to continue one of the program's loops: the position
  // in the loop, and the variables that the program has registered for saving. New RestartPoints
  // are sent to the other nodes with the next collective operation. This list has those that are
  // still unsent.
  std::vector<RestartPoint> restart_points;
};

// A hash of the names and sizes of a model's tensors, and of ExactModel::identity, a text in which
// the program describes the model. The hash must be the same in a checkpoint and in the program
// that resumes from it.
uint64_t digest_of(const ExactModel& model);

std::string encode_state_note(const StateNote& note);
// Throws Error if the bytes are damaged.
StateNote decode_state_note(const std::string& bytes);

}  // namespace hemiola::runtime
