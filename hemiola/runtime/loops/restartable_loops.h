// Lets a new process continue in the middle of a loop of a user's training code (the *program*),
// when it replaces a failed process or resumes from a checkpoint. Such a loop either iterates over
// Run::epochs(), or is the program's own and calls Run::commit() in each iteration (Run is the
// program's interface to Hemiola). Each iteration makes a *restart point*, a snapshot of the
// variables that the program has registered and of its *position*, the counters that say how far it
// has come (program_position.h). This class makes and restores restart points, and keeps the
// *record* (times and metrics) of each epoch.
//
// The loops of a program are numbered in the order in which it enters them. Every node has a copy
// of the job's *progress log*, which lists its finished work (cluster/progress_log.h). That log has
// the latest restart point of each loop, so a new process skips every loop that is over and enters
// the current one at its latest iteration. From there it *catches up* with the job: it *replays*
// the collective operations that the log has recorded, which means that they return their results
// at once.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/runtime/worker/operations.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program (worker_slot.h).
class RestartableLoops {
 public:
  // A variable that the program has registered with Run::state().
  struct Variable {
    std::function<std::string()> save;
    std::function<void(std::string_view)> load;
  };

  // `slot` holds the WorkerGeneration, which is the worker's connection to the job until the set of
  // nodes next changes. `operations` performs collective operations such as sums, and `files`
  // writes checkpoints and the saved model.
  RestartableLoops(WorkerSlot& slot, ProgramPosition& position, Operations& operations,
                   RunFiles& files)
      : slot_(slot), position_(position), operations_(operations), files_(files) {}

  void add_variable(const std::string& name, Variable variable);

  // These implement Run::epochs(), a loop of `count` epochs. Both return the index of the epoch
  // that begins, or nothing if the loop is over.
  std::optional<int> first_epoch(int count);
  std::optional<int> next_epoch();
  // Called when the object that Run::epochs() returned is destroyed. If an epoch is still running,
  // the program has left it with `break`.
  void leave_epochs();

  // These implement Run::commit() and Run::log(). The former makes a restart point, and the latter
  // adds metrics to the latest epoch's record. If the program has not called Run::epochs(), each
  // log() makes a record of its own. A new loop begins when `loop_name` differs from that of the
  // previous call. The name is not stored, so it may change when the program is edited and resumed.
  void commit(std::string loop_name);
  void log(const std::vector<Metric>& metrics);
  // On the leader, the coordinating node, this reports to the user the records that are not
  // reported yet, except that of an epoch that is still running.
  void report_records(WorkerGeneration& generation);

  // The next three methods are also used for the program's loops over synchronous training steps
  // (step_loops.h), which are numbered separately from the loops above.

  // If the loop already has restart points, restore() restores the latest one and returns its
  // content, a LoopState, which includes the number of the next iteration.
  std::optional<LoopState> restore(WorkerGeneration& generation, uint32_t loop);
  void make_restart_point(uint32_t loop, LoopState state);
  // Calls `action`, and then undoes what it has done to the registered variables.
  void with_variables_preserved(const std::function<void()>& action);

 private:
  void make_restart_point(LoopState state) {
    make_restart_point(loops_entered_ - 1, std::move(state));
  }
  std::optional<RestartPoint> latest_point(WorkerGeneration& generation, uint32_t loop) const;
  // Whether this is a loop over steps that runs inside an epoch, or inside a loop with commit().
  static bool is_inner_loop(uint32_t loop) { return loop >= RestartPoint::kFirstInnerLoop; }
  // Whether the log shows that the job has left the current loop, and has trained in a later one.
  bool job_is_in_later_loop(WorkerGeneration& generation) const;
  void enter_commit_loop();
  // Called when a process that may be catching up begins an iteration of a loop with commit() for
  // which the log has no restart point. In a resumed run, it skips the operations that the
  // checkpoint has recorded and that the process has not replayed yet.
  void skip_rest_of_checkpoint(WorkerGeneration& generation);
  std::optional<int> begin_epoch(uint32_t index, uint32_t count);
  // Completes the epoch's record and makes a restart point. `leaves_loop`: no epoch follows.
  void complete_epoch(bool leaves_loop);

  WorkerSlot& slot_;
  ProgramPosition& position_;
  Operations& operations_;
  RunFiles& files_;
  std::map<std::string, Variable> variables_;
  uint32_t loops_entered_ = 0;
  std::string commit_loop_name_;  // the argument of the latest commit()
  uint32_t commit_loops_entered_ = 0;
  bool has_caught_up_ = false;    // commit() has found that there is nothing left to replay
  bool has_had_epochs_ = false;   // the program has entered a loop over epochs
  uint32_t planned_epochs_ = 0;   // how many records there will be when the current loop ends
  size_t records_in_points_ = 0;  // how many records have been saved in restart points
  // Whether this process has completed a record since the last call of report_records(), as opposed
  // to having restored it from a restart point.
  bool has_new_record_ = false;
};

}  // namespace hemiola::runtime
