// How far a worker has come in the user's training program. This position is kept across changes of
// the membership (the set of nodes).
//
// Every collective operation (a call that all workers make together) is one entry, called a *pass*,
// in the job's progress log, which records its result on all nodes. A pass can be a whole loop over
// the training data, but also just a barrier. A worker's position is mainly the number of its next
// pass. A process that joins the job runs the program from its start and *replays* the finished
// passes, which means that they return their recorded results at once.
//
// To skip most of the replay, the process can jump to a *restart point*. This is a snapshot of
// ProgramCounters and of the variables that the program has registered with Run::state(), where Run
// is the program's interface to Hemiola. Each iteration of the loop Run::epochs() makes a restart
// point, and so does each call of Run::commit(), which is for the program's own loops. Restart
// points need no messages of their own, because they are added to those of the next pass.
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
  // The number of complete loops over blocks (parts of the data), not counting Run::evaluate(). It
  // seeds the order of the blocks in the next loop.
  uint32_t block_loops = 0;
  uint32_t saved_epoch = 0;  // the epoch, from 1, of the last call of Run::save(); or 0
  // The total number of blocks in all earlier loops, which gives each block of the job a unique
  // number. A call of Run::once(), which has one worker run a function, needs such a number too, so
  // it adds 1 here. It does not change `block_loops`.
  uint64_t blocks_before = 0;
  double last_pass_ended = 0;  // in seconds since the job began

  // The next two count *exact steps* and the loops over them. Exact steps are synchronous
  // data-parallel training steps, whose result does not depend on which nodes compute them
  // (step_loops.h).
  uint64_t steps = 0;       // steps that are complete on all nodes
  uint32_t step_loops = 0;  // loops over steps that have begun

  // The rest are flags. They are not bool, so that the encoding has no padding.

  // Before the next step, all workers must pause for a collective operation, for example because a
  // checkpoint is due or the job has been asked to stop.
  uint16_t pause_is_due = 0;
  // The job has switched from exact steps to local steps, in which each node trains its own copy of
  // the model (local_steps.h).
  uint8_t steps_are_local = 0;
  // The last call of Run::save() saved nothing. If the run's folder has a model of `saved_epoch`,
  // it may be a different one, from an earlier call or from before the run was resumed.
  uint8_t last_save_has_failed = 0;
};

struct ProgramPosition {
  // The iteration of epochs() that is running.
  struct Epoch {
    uint32_t index = 0, count = 0;  // its number, from 0, and the total number of epochs
    double began = 0;               // in seconds since the job began
  };

  uint32_t pass = 0;  // the number of the next collective operation
  ProgramCounters counters;
  std::vector<RestartPoint> unsent_restart_points;  // those made since the last pass

  // The next two fields are used only with exact steps (step_loops.h).
  // A process that joins gets the model from another worker, together with these restart points,
  // which that worker has made since its last pass.
  std::vector<RestartPoint> inherited_restart_points;
  // The generation (the sequence number of the membership) in which this worker last waited for all
  // others to reach the current step or collective operation. It need not wait again in that
  // generation.
  std::optional<uint64_t> met_in_generation;

  // Called when the worker has replayed an operation, or may have jumped to a restart point.
  std::function<void()> after_replay = [] {};
  // Called when the worker has completed, left or skipped a loop that trains.
  std::function<void()> after_loop = [] {};

  std::optional<Epoch> epoch;        // if set, records.back() has its times and metrics
  std::vector<EpochRecord> records;  // the times and metrics of each epoch
  bool in_restartable_loop = false;  // inside a loop that makes restart points
  bool in_commit_loop = false;       // the latest such loop is one that calls Run::commit()
  uint32_t ended_epoch_loops = 0;    // how many epochs() loops the worker has left or skipped
  // The run has resumed in the middle of an epoch, but with a lower number of epochs that excludes
  // this one. The model has that epoch's updates so far, but the records do not.
  bool has_abandoned_epoch = false;
  std::optional<uint32_t> last_evaluation;  // the pass of the latest Run::evaluate()

  // How many of the training examples in records.back() come from steps without a finite loss.
  uint64_t samples_without_loss = 0;

  // Since the last collective operation this worker has changed a row of a parameter table
  // (`changed`), or has taken a training step (`stepped`).
  bool changed = false, stepped = false;
  // Since its last call of Run::commit(), the program has updated rows of a table, ended a step or
  // completed a collective operation. It has thus not left its loop right after that call.
  bool worked_since_commit = false;
  // The last collective operation was Run::for_each_block() or Run::evaluate(), which give the
  // program direct (zero-copy) access to the parameter tables and end with all updates applied. If
  // Run::evaluate() or the end of an epoch comes next, it therefore needs no barrier of its own. It
  // is an error if the program has updated a table or taken a step in between
  // (Operations::ensure_updates_applied).
  bool after_zero_copy = false;

  // Adds the examples of training steps to records.back(). Only `with_loss` of them have a loss,
  // whose mean is `loss`. If `with_loss` is 0, `loss` is 0 or is not finite. In the latter case it
  // becomes the epoch's loss until a step has a finite one, so that a diverged run does not show 0.
  void record_steps(uint64_t examples, uint64_t with_loss, double loss);

  // `now` with `unsent_restart_points`, and without the blocks of the current pass.
  ProgressLog log_for_checkpoint(const ProgressLog& now) const;

  // The size of the program's variables in `unsent_restart_points`.
  uint64_t unsent_state_bytes() const;

  std::span<const EpochRecord> complete_records() const {
    return std::span(records).first(records.size() - (epoch ? 1 : 0));
  }
};

// The snapshot in a restart point, which RestartPoint::state holds in encoded form.
struct LoopState {
  uint32_t iteration = 0;  // the next iteration of the loop over epochs or steps
  uint32_t count = 0;      // the loop's total number of iterations
  bool left = false;       // the loop has ended, after its last iteration or earlier
  ProgramCounters counters = {};
  std::map<std::string, std::string> variables = {};  // the registered ones, by name
  // Set only for a loop over steps inside another loop, such as that over epochs. It has the
  // encoded EpochRecords that were made since the outer loop's restart point.
  std::string records_of_outer_loop = {};
  uint64_t samples_without_loss = 0;  // as in ProgramPosition
};

// The decoding functions throw Error for bytes that are damaged.
std::string encode_loop_state(const LoopState& state);
LoopState decode_loop_state(const std::string& bytes);
// The concatenated encodings of two lists decode to the concatenated list.
std::string encode_records(std::span<const EpochRecord> records);
std::vector<EpochRecord> decode_records(const std::string& bytes);

// The epoch records in all restart points of a log.
std::vector<EpochRecord> records_in(const ProgressLog& log);

}  // namespace hemiola::runtime
