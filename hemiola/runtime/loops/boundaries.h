// The only place that admits a node, writes a checkpoint or stops the job, and where a new process
// loads its snapshot.
//
// Between epochs and steps a *pause* is a collective operation of its own, so it is repeated after
// a membership change, and a process that joins enters the job through it. Between blocks it is
// part of the loop's pass, which the new process simply continues. Late members
// (steps/state_machine.h) are admitted right after a pause instead, so that nobody waits for them.
#pragma once

#include <exception>
#include <functional>
#include <set>
#include <string>

#include "hemiola/runtime/files/result_writer.h"
#include "hemiola/runtime/position/last_boundary.h"
#include "hemiola/runtime/worker/operations.h"

namespace hemiola::runtime {

class Boundaries {
 public:
  Boundaries(WorkerSlot& slot, MeteredWorker& meter, PositionTracker& position,
             const EpochRecords& records, WorkerModel& model, ProgramModel& program,
             Operations& operations, CheckpointWriter& checkpoints, ResultWriter& results,
             StateComparison& state)
      : slot_(slot),
        meter_(meter),
        position_(position),
        records_(records),
        model_(model),
        program_(program),
        operations_(operations),
        checkpoints_(checkpoints),
        results_(results),
        state_(state) {}

  // In the program's first call: fetches the snapshot, if there is one.
  void start();
  // Every collective call and every write of the program begins with one of these.
  void before_collective(std::string_view name);
  void before_write();

  // These load the snapshot. The first returns the target's loop, and the second gives up any.
  Position::InnerLoop arrive_in(const Position::InnerLoop& loop);
  void arrive_between_epochs();

  void mark(Position::Epoch epoch);
  void mark(Position::InnerLoop loop);  // unless there is an obstacle
  void mark_blocks(std::vector<double> result = {});

  void request_checkpoint();
  bool checkpoint_is_requested() const { return checkpoints_.is_requested(); }
  // In a loop that trains: whether this worker should ask the leader for a pause.
  bool wants_pause(WorkerGeneration& generation, double since = 0);
  void enter_job();  // for a process that joins, once it has arrived between epochs or steps
  void pause_between_epochs();  // if anything waits for it
  // First brings all workers together, and averages their replicas.
  void pause_between_steps(const std::function<bool()>& reaches_boundary);
  void checkpoint_local_steps(WorkerGeneration& generation);  // after mark(), if one is due
  void pause_in_pass(WorkerGeneration& generation) { pause(generation, true, false); }
  // After a collective operation: stops on request if there is no boundary to wait for.
  void stop_outside_loop();
  [[noreturn]] void conclude(WorkerGeneration& generation, Concluded how, bool at_boundary = false);

  // The outermost loop ends with a checkpoint.
  void end_loop(bool needs_checkpoint);
  // After `break` that has to wait for the program's next call, because Python cannot tell a break
  // from an exception before. The model is set aside until then. `on_settled` precedes the
  // checkpoint.
  void leave_loop(std::function<void()> on_settled = {}) noexcept;
  bool copies_model_at_break = true;
  void settle();
  bool is_break() const;  // false if a loop that is left now is known to end with a failure
  // For a loop in an epoch, or one that has not trained.
  void pass_end_of_loop();

  // For emergency checkpoints. The node sets `write_alone` if a job with steps has failed, and
  // save_alone() calls it. REQUIRES: the model is that of the latest boundary.
  LastBoundary last_boundary;
  std::function<void()> write_alone;
  const std::function<void()> save_alone = [this] {
    const bool is_at_mark = steps_at_mark_ > 0 && steps_at_mark_ == program_.steps_done();
    if (write_alone && is_at_mark) std::exchange(write_alone, nullptr)();
  };

  void warn(const std::string& line);
  std::function<void()> after_arrival;  // called once, when the snapshot is loaded

 private:
  void arrive(bool continues_loop);
  void after_mark();
  void take_fingerprints();
  void pause();
  // Returns true if the pass must be closed before the nodes are admitted.
  bool pause(WorkerGeneration& generation, bool may_admit, bool allows_late_members);
  void hold_position(WorkerGeneration& generation, const Donors& donors);
  void warn_of_obstacle();
  void note_end_of_training(bool by_break);

  WorkerSlot& slot_;
  MeteredWorker& meter_;
  PositionTracker& position_;
  const EpochRecords& records_;
  WorkerModel& model_;
  ProgramModel& program_;
  Operations& operations_;
  CheckpointWriter& checkpoints_;
  ResultWriter& results_;
  StateComparison& state_;

  struct Break {
    std::function<void()> on_settled;
    std::exception_ptr failure = nullptr;
  };
  std::optional<Break> break_;
  bool writes_checkpoints_ = false, joins_late_ = false;
  uint64_t steps_at_mark_ = 0;  // 0 in a loop without boundaries
  uint64_t steps_at_arrival_ = 0;
  double last_pause_ = 0;  // in the job's seconds
  std::set<std::string> warnings_;
};

}  // namespace hemiola::runtime
