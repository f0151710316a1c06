// Makes collective operations, the calls that all workers make together such as sum() and
// barrier(), survive changes of the membership (the set of the job's nodes).
//
// Every node has a copy of the job's progress log (cluster/progress_log.h), a numbered list with
// one entry for each collective operation. Such an entry is called a *pass*, whether or not the
// operation goes over the data. An operation ends by *closing* its pass: the workers add up their
// values, and the sums are recorded in the log. That is atomic, so after a failure the pass is
// either closed on all nodes or on none.
//
// A change of the membership aborts the worker's current *attempt* to perform the operation
// (worker_slot.h). It also begins a new *generation*, which is the time until the next such change
// (generation.h). The worker then looks into the log again. If the pass is closed, it takes the
// recorded result; if not, all workers repeat the operation. A new process starts the user's
// training code from the beginning, and *catches up* with the job by taking the recorded results in
// the same way. That is also called *replaying*. The changes that the process makes to the model
// meanwhile are dropped, because the model contains them already.
//
// The result of each pass also contains a hash of the operation's name, by which workers notice
// that they are not running the same program.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/runtime/files/run_files.h"
#include "hemiola/runtime/rows/expiry_schedule.h"
#include "hemiola/runtime/rows/program_replicas.h"
#include "hemiola/runtime/rows/row_copies.h"
#include "hemiola/runtime/worker/generation.h"
#include "hemiola/runtime/worker/worker_slot.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs the user's training code (the *program*) for one
// worker.
class Operations {
 public:
  Operations(uint32_t worker, WorkerSlot& slot, ProgramPosition& position, RowCopies& rows,
             ProgramReplicas& replicas, RunFiles& files, ExpirySchedule& expiry)
      : worker_(worker),
        slot_(slot),
        position_(position),
        rows_(rows),
        replicas_(replicas),
        files_(files),
        expiry_(expiry) {}

  // The arguments of run(), which performs a whole operation: it calls synchronise(), runs
  // the function `work` on all workers, and returns the sums of their `values`. `name` and
  // `arguments` describe the operation as text, and must be equal in all workers. If `may_stop` is
  // set, the job ends after this operation if it was asked to stop, and otherwise writes a
  // checkpoint if one is due. If `averages` is set, the replicas (copies of the model) in the
  // program's memory are replaced by their mean over all workers; otherwise they stay as they are.
  struct Call {
    std::string name;
    std::string arguments = {};
    std::vector<double> values = {};
    WorkerSlot::Attempt work = {};  // called once in each attempt, before `values` is read
    bool may_stop = true;
    bool averages = true;
    // Optional: tells from the sums of `values` whether the operation has achieved its purpose. If
    // it has not, the job does not stop after it, even with `may_stop`.
    std::function<bool(std::span<const double> sums)> has_succeeded = {};
  };
  std::vector<double> run(const Call& call);

  // The separate stages of an operation. The loops over *blocks*, the parts of the data that a
  // scheduler assigns to workers (block_loops.h), use them in place of run(), because they process
  // blocks in between. `generation` is the object through which the worker reads the log and
  // communicates with the others during this generation.
  //
  // When one of these stages returns *totals*, the recorded sums of a pass, the operation is
  // complete: ProgramPosition::pass has been advanced to the next one, and the hash of the name has
  // been removed from the totals.

  // The totals of the current operation, whose name is `name`, if the job has completed it already.
  std::optional<PassTotals> recorded(WorkerGeneration& generation, std::string_view name);
  // Waits for all workers. Every push (update to the rows of a *table*, a shared matrix of
  // parameters) so far is then visible to all of them, and has reached any backup copies of the
  // rows on other nodes. Rows that have expired, because nobody has updated them for a set number
  // of steps, are removed. Returns whether any worker has changed a row or its replica (its own
  // copy of a dense model) since the last operation. `call` names the operation, and must be equal
  // in all workers. `averages` is as in Call.
  bool synchronise(WorkerGeneration& generation, const std::string& call, bool averages = true);
  // Closes the current pass, and returns its totals with the sums of all workers' `values`. `done`
  // are this worker's finished blocks that it has not reported yet. Returns nullopt if the pass
  // stays open, because the scheduler has left blocks unassigned in order to pause for a checkpoint
  // or to stop the job.
  std::optional<PassTotals> close(WorkerGeneration& generation, std::string_view name,
                                  std::vector<double> values, std::vector<BlockDone> done = {});
  // Closes the current pass and marks it as void, so that recorded() skips it and its finished
  // blocks do not count. This is for a run that has resumed in the middle of a pass and divides the
  // data into blocks differently than before.
  // REQUIRES: some of its blocks were already finished when the generation began.
  void discard_pass(WorkerGeneration& generation);

  // Moves a program that is catching up to the pass `end`, without giving it the results of the
  // passes before. Its changes to the model so far are dropped, as they are in a replay.
  void skip_recorded_passes(WorkerGeneration& generation, uint32_t end);

  // Called when a program that is catching up has skipped ahead to a *restart point*, a snapshot of
  // its variables at an iteration of one of its loops. Under a parameter-server scheme, replicas
  // are synchronised by pushing their changes to a table and reading its values back. This function
  // overwrites such replicas with the tables' values, which already contain the changes that the
  // program made before it skipped ahead.
  void after_jump(WorkerGeneration& generation) { rows_.discard_replica_changes(generation); }

  // A finished run may have recorded a pass that stands for its last changes to the model
  // (record_last_changes()). Until a resumed run has skipped that pass, it is catching up and drops
  // its own changes. This skips the next pass if it is of that kind, and returns whether it was.
  bool skip_last_changes(WorkerGeneration& generation);
  // Skips such a pass only if its changes were made before the finished run's last Run::commit(),
  // the call with which a program records a restart point. Called when the program has jumped to
  // that call, because the changes after it are new.
  void skip_changes_before_commit(WorkerGeneration& generation);

  // Writes the job's final files (checkpoint, model and summary) and waits for its end. `how` says
  // whether the job has done all its work or stops early. It always ends by throwing JobEnded,
  // which unwinds the worker's stack. Despite its name, the same exception aborts an attempt when
  // the membership changes, and whoever catches it finds out whether the job continues.
  [[noreturn]] void conclude(WorkerGeneration& generation, Concluded how);
  // Calls conclude() if the job was asked to stop.
  void stop_if_requested(WorkerGeneration& generation);
  // Calls conclude() if those files were written in an earlier generation, which happens when a
  // node fails during the shutdown. A worker that is catching up first replays the rest of the log.
  void end_if_concluded(WorkerGeneration& generation);

  // Throws Error if the program is inside a loop over blocks.
  void require_outside_blocks(std::string_view name) const;
  // Makes sure that all updates have reached the tables before the call `name`, which is an
  // evaluation or the end of an epoch. Normally it runs a barrier for that. If the program's last
  // operation was a loop over blocks with the public Run::for_each_block() or Run::evaluate(), it
  // skips the barrier, because the tables are up to date already. In that case it throws Error if
  // this worker has pushed an update or ended a training step since that loop.
  void ensure_updates_applied(const std::string& name);
  // Throws Error if this worker has changed a row or ended a step since the last collective
  // operation. `since` and `before` name that operation and the next one for the message.
  void require_no_updates(std::string_view since, std::string_view before);

  // Called by recorded() when it finds that the job has not completed the operation yet.
  WorkerSlot::Attempt before_new_operation = [](WorkerGeneration&) {};
  // Called if the job ends while the program waits in run().
  std::function<void()> before_end;

  // Values that run() sums in addition to those of the call. They carry the training loss when each
  // node trains its own copy of the model (local_steps.h). `own` returns this worker's values, and
  // `apply` gets their sums when the operation is complete.
  struct Tally {
    std::function<std::vector<double>()> own = [] { return std::vector<double>(); };
    std::function<void(std::span<const double>)> apply = [](std::span<const double>) {};
  };
  Tally tally;

  bool inside_blocks = false;  // the program is inside a loop over blocks

 private:
  // Moves position_ to the next pass, and removes the hash of the name from the totals.
  PassTotals advance(PassTotals totals);
  // Called at the end of a program that has changed the model since its last operation. It keeps a
  // resumed run from applying these changes a second time.
  void record_last_changes(WorkerGeneration& generation);
  // Skips the next pass if the job has recorded it under this name, and returns whether it has.
  bool skip_if_next(WorkerGeneration& generation, std::string_view name);
  void warn_of_large_state(const WorkerGeneration& generation);
  void warn_of_large_results(const WorkerGeneration& generation, size_t new_values);
  // All workers call this if their calls differ. Those that agree with the leader repeat theirs in
  // the next generation, if the job survives the failure of the others.
  [[noreturn]] void fail_unless_like_leader(WorkerGeneration& generation,
                                            const std::string& call) const;
  Error mismatch(std::string_view call) const;  // reports that not all workers have called `call`

  const uint32_t worker_;
  WorkerSlot& slot_;  // runs attempts until one succeeds
  // How far the program has come in the sequence of operations.
  ProgramPosition& position_;
  // Implements the program's reads and updates of rows.
  RowCopies& rows_;
  ProgramReplicas& replicas_;  // averages the replicas in the program's memory
  RunFiles& files_;            // writes checkpoints and the final files
  ExpirySchedule& expiry_;     // removes expired rows
  bool warned_of_large_state_ = false;
  uint64_t result_bytes_ = 0;  // the size of the operations' sums since the last restart point
  bool warned_of_large_results_ = false;
};

}  // namespace hemiola::runtime
