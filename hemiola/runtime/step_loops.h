// Implements ExactSteps, the interface through which the user's training code (the *program*) loops
// over steps with steps(). It does so by sending the requests of steps/calls.h to the *node*, the
// process in which the program runs as a *worker* thread. An *exact step* is a data-parallel step
// whose result does not depend on which nodes compute it. Its batch is cut into *micro-batches*,
// and the nodes sum their gradients.
//
// The job's *progress log*, of which every node has a copy, records each collective operation, such
// as a barrier, that the workers have completed together (operations.h). Steps are not in it,
// because the nodes *commit* a step (agree that its sum is final) without involving their programs.
// A worker's position is therefore a pair: the collective operations and the steps that it has
// completed. Each iteration of steps() makes a restart point, a snapshot of the program's position
// and variables (restartable_loops.h), so a new process, which joins the job or resumes it from a
// checkpoint, replays at most one step.
//
// A new process catches up by replaying the program with a model that is out of date. It must
// therefore load the current *state* (the model and its optimiser) at exactly the position at which
// the state was saved. Another node saves the state at the first step or collective operation that
// the job has not completed, and the new process loads it when its replay reaches that position. A
// checkpoint holds the state either at the beginning of a step or collective operation, or directly
// after a collective operation.
//
// A new process that loads the state at a collective operation may spoil it again, for example if
// the program restores weights that it had copied before an evaluation. Its model is therefore
// compared with the others' at each later operation and at the next step, and replaced if it
// differs.
//
// Under a synchronisation method that averages models, such as gossip or DiLoCo, the steps are
// *local*: each worker updates its own copy of the model without waiting for a sum (local_steps.h).
// DiLoCo first makes some exact steps, its *warm start*. During local steps the programs may be at
// different steps, and meet only at collective operations. A new process gets its state at such an
// operation. For that purpose the job inserts a *pause* between two steps. A pause is a collective
// operation that the program has not called; like the others, it averages the workers' models.
//
// A *generation* is the time between two changes of the job's set of nodes, and a WorkerGeneration
// is a worker's connection to the job during that time.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/exact_steps.h"
#include "hemiola/runtime/loops/restartable_loops.h"
#include "hemiola/runtime/steps/local_steps.h"
#include "hemiola/runtime/steps/state_note.h"
#include "hemiola/steps/calls.h"
#include "hemiola/steps/node_steps.h"

namespace hemiola::runtime {

// Thread safety: belongs to the thread that runs one worker's program (worker_slot.h).
class StepLoops {
 public:
  // One loop of steps().
  struct Cursor {
    uint32_t number = 0;  // how many loops of steps() the job has begun before it
    uint32_t id = 0;      // `number` plus an offset; identifies the loop in its restart points
    // The number of its steps, and the index of the current one.
    uint32_t count = 0;
    uint32_t index = 0;
    bool is_open = false;  // it has begun and not yet ended
    // Identifies the loop's epoch: the size of position_.records (one per epoch) when it began.
    size_t epoch_records = 0;
    std::string description = {};  // for Arrival::loop
  };

  // `model` has the program's functions that save and load its state, and `sync` says how workers
  // synchronise. The other arguments are parts of the same worker: `slot` provides its current
  // WorkerGeneration, `position` says how far its program has come, `operations` runs collective
  // operations, `loops` makes restart points, `files` writes checkpoints, `replicas` averages the
  // model after local steps, and `meter` measures how the worker spends its time.
  StepLoops(ExactModel model, const SyncOptions& sync, WorkerSlot& slot, ProgramPosition& position,
            Operations& operations, RestartableLoops& loops, RunFiles& files,
            ProgramReplicas& replicas, MeteredWorker& meter);

  // Gets the state from another node of the running job, or from the job's checkpoint. It is called
  // once the program has declared its model, when the program first calls a function that involves
  // the job, such as steps().
  void fetch_state(WorkerGeneration& generation);

  // Both return the index of the step that begins, or nothing if the loop is over.
  std::optional<uint64_t> first_step(Cursor& loop, uint64_t count, const std::string& data);
  std::optional<uint64_t> next_step(Cursor& loop);
  // Called when the program's loop object is destroyed. If it is still open, the program has left
  // it with `break`.
  void leave_steps(Cursor& loop);

  // Both return the index of the micro-batch that this worker should compute, or nothing if the
  // step is over. `count` is the number of micro-batches in the step.
  std::optional<uint32_t> first_micro_batch(uint32_t count);
  std::optional<uint32_t> next_micro_batch();

  // The following implement the methods of ExactSteps with the same names (hemiola/exact_steps.h).

  // Submits the gradients of the current micro-batch. Returns false if they do not count, because
  // another worker was faster with the same micro-batch.
  bool contribute(const Contribution& contribution);
  // The combined gradient of the last step for the model's tensor with this index. It is empty if
  // no micro-batch has contributed to that tensor.
  std::span<float> result(size_t tensor) const;
  // The totals of the last step, such as its number of examples and its loss.
  const StepTotals& totals() const { return outcome_.totals; }
  // The micro-batches that this worker will probably get next, so that it can prefetch their data.
  std::span<const UpcomingMicroBatch> upcoming() const { return upcoming_; }
  uint64_t steps_done() const { return position_.counters.steps; }
  uint32_t loop_number() const { return current_.number; }
  // False in a new process until it has loaded the current state.
  bool is_up_to_date();
  bool is_local() const { return replicas_.are_in_use(); }

  // Writes an emergency checkpoint. The node sets it before it closes the slot, if one is needed.
  std::function<void()> save_alone;

  // Throws Error with the code `diverged` if the program's model is up to date and not finite.
  void require_finite_model();

 private:
  // A state that this process has yet to load.
  struct Pending {
    Bytes state;
    // Where in the program the state was saved.
    StateNote note;
    bool is_checkpoint = false;
    // After its last replayed step, the program may run code that needs the trained model before
    // it reaches the position in `note`. The state is therefore loaded as soon as no step is left
    // to replay, and again at that position. This says that the first load has happened.
    bool was_loaded_early = false;
  };

  // Lets a program that has resumed from a checkpoint train for more steps than the run that wrote
  // it.
  void extend_resumed_run(WorkerGeneration& generation);
  std::optional<uint64_t> begin_step(Cursor& loop);
  void make_restart_point(const Cursor& loop);
  // Runs a collective operation between two steps, where the job can stop or write a checkpoint.
  void pause(const Cursor& loop);
  // Whether a checkpoint is due, so that this worker should ask for a pause.
  bool checkpoint_is_overdue(WorkerGeneration& generation) const;
  bool warm_start_is_over(const Cursor& loop) const;
  void switch_to_local_steps(const Cursor& loop);
  void begin_local_step();
  std::optional<uint32_t> next_local_micro_batch();
  void require_outside_step(std::string_view name) const;
  void require_valid(const Contribution& contribution) const;
  // What the engine itself can see: a result of the last step, or the averaged values.
  std::string name_of_non_finite_input() const;
  bool last_step_was_finite() const;
  void end_step(steps::StepOutcome outcome);
  void report_progress(WorkerGeneration& generation);

  // Waits for the other workers' programs at the current position, and does so again after each
  // change of the set of nodes (steps/meeting.h). Returns false if the position is a step which the
  // job has committed already.
  bool meet(WorkerGeneration& generation);
  // Why this program announces the hash of its model at this position, if it does.
  std::optional<steps::HashPurpose> hash_purpose() const;
  // The message by which meet() announces this position.
  steps::Arrival arrival(WorkerGeneration& generation) const;
  // Sends this program's state to the nodes that need it.
  void send_state(WorkerGeneration& generation);
  void load_pending_state(WorkerGeneration& generation);
  void load_state_if_reached();
  StateNote note_of_position() const;
  uint64_t model_hash() const;

  const ExactModel model_;
  const SyncOptions& sync_;
  WorkerSlot& slot_;
  ProgramPosition& position_;
  Operations& operations_;
  RestartableLoops& loops_;
  // The node's data for exact steps, such as its sums of gradients. It is set by fetch_state().
  steps::NodeSteps* node_ = nullptr;

  // For the calls in which the state is consistent: no update of the model is half done.
  std::function<void()> save_before_end_;
  std::optional<Pending> pending_;
  // False while the next meet() has to compare model_hash() with those of the other nodes, as in a
  // new process.
  bool has_compared_model_ = false;
  // This process has got its state from a running program, and has not completed a step since.
  bool is_new_process_ = false;
  // How many processes had joined the job when this program last began a step. Those that join
  // later may get their state at a collective operation.
  uint32_t joins_before_step_ = 0;
  // This program has been in such an operation, and has not completed a step since.
  bool is_reference_for_new_processes_ = false;
  std::optional<uint64_t> finite_after_;  // steps_done() when the model was last found finite
  double last_pause_ = 0;  // the time of the last pause, in seconds since the job began

  // A new process skips the loops that the job has finished. This flag says that the last
  // skipped loop had ended early, with a `break` that this process has never executed.
  bool skipped_a_break_ = false;

  Cursor current_;
  uint32_t micro_batches_ = 0;         // of the step that the program is in; 0 outside of steps
  std::optional<uint32_t> computing_;  // the micro-batch that awaits its contribute()
  std::vector<UpcomingMicroBatch> upcoming_;
  steps::StepOutcome outcome_;     // of the last step
  uint64_t examples_in_step_ = 0;  // of all workers, for the progress display
  RunFiles& files_;
  ProgramReplicas& replicas_;
  MeteredWorker& meter_;
  LocalSteps local_;  // keeps track of this worker's local steps
  // Whether the worker's last local step was inside the program's loop over epochs. It is cleared
  // when the workers add up their counts of examples and their losses.
  bool has_stepped_in_epoch_ = false;
};

}  // namespace hemiola::runtime
