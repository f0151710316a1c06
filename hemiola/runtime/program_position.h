// How far a worker has come in the user's training program. This outlives changes of the membership
// (the set of nodes).
//
// Every collective operation (a call that all workers make together) is one entry, called a *pass*,
// in the job's progress log, which records its result on all nodes (operations.h). So a worker's
// position is mainly the number of its next pass. A new process would have to replay all passes to
// get there. To bound that, each iteration of Run::epochs(), and each Run::commit(), makes a
// *restart point*: a snapshot of ProgramCounters and of the user's registered variables. Restart
// points cost no message, because they travel with the result of the next pass.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/events.h"

namespace hemiola::runtime {

// The counters that a restart point restores.
struct ProgramCounters {
  uint32_t block_loops = 0;    // complete loops over the data; it seeds the order of the next one
  uint32_t saved_epoch = 0;    // counted from 1: the epoch of the last Run::save(); 0: none
  uint64_t blocks_before = 0;  // blocks of data in those loops; a Run::once() counts as one
  double last_pass_ended = 0;  // in seconds since the job began

  // These count exact steps: synchronous training steps, which all nodes compute together
  // (step_loops.h).
  uint64_t steps = 0;       // steps that are complete on all nodes
  uint32_t step_loops = 0;  // loops over steps that have begun
  // These two are not bool, so that the encoding has no padding.
  uint16_t pause_is_due = 0;
  uint16_t steps_are_local = 0;  // the job has gone over to local steps (local_steps.h)
};

struct ProgramPosition {
  // The iteration of epochs() that is running.
  struct Epoch {
    uint32_t index = 0, count = 0;
    double began = 0;
  };

  uint32_t pass = 0;  // of the next collective operation
  ProgramCounters counters;
  std::vector<RestartPoint> unsent_restart_points;

  // The following are used only with exact steps (step_loops.h).
  // In a new process: the unsent restart points of the worker whose state it has received.
  std::vector<RestartPoint> inherited_restart_points;
  // The generation (the number of the membership) in which all workers were found to have reached
  // the current step or collective operation.
  std::optional<uint64_t> met_in_generation;

  // Called when the worker has replayed an operation, or has jumped to an epoch.
  std::function<void()> after_replay = [] {};

  std::optional<Epoch> epoch;  // if set, records.back() has its times and metrics
  std::vector<EpochRecord> records;
  bool in_restartable_loop = false;  // inside a loop that makes restart points

  // Since the last collective operation this worker has changed a row of a parameter table
  // (`changed`), or has taken a training step (`stepped`).
  bool changed = false, stepped = false;
  // The last collective operation was for_each_block() or evaluate(), which leave the tables up to
  // date. The program must not push updates or take a step after them, so an evaluation or the end
  // of the epoch needs no barrier of its own (Operations::require_quiet_tables).
  bool after_zero_copy = false;

  std::span<const EpochRecord> complete_records() const {
    return std::span(records).first(records.size() - (epoch ? 1 : 0));
  }
};

// The content of RestartPoint::state.
struct LoopState {
  uint32_t iteration = 0;  // of epochs() or steps(): the next one
  uint32_t count = 0;      // the loop's total number of iterations
  bool left = false;       // the program has left the loop
  ProgramCounters counters = {};
  std::map<std::string, std::string> variables = {};  // of Run::state(), by name
  // In a loop within another one: the encoded records since the outer loop's restart point.
  std::string records_of_outer_loop = {};
};

// The decoding functions throw Error for bytes that are damaged.
std::string encode_loop_state(const LoopState& state);
LoopState decode_loop_state(const std::string& bytes);
// The encodings of two lists may be concatenated.
std::string encode_records(std::span<const EpochRecord> records);
std::vector<EpochRecord> decode_records(const std::string& bytes);

// The epoch records in all restart points of a log.
std::vector<EpochRecord> records_in(const ProgressLog& log);

}  // namespace hemiola::runtime
