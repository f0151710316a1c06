// Makes collective operations survive membership changes.
//
// An operation ends by closing its pass in the progress log, which happens on all nodes or on none.
// After an aborted attempt, a worker takes the result from the log if the pass is closed; otherwise
// all workers repeat the operation. They compare a hash of its name, to notice different programs.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/runtime/files/checkpoint_writer.h"
#include "hemiola/runtime/rows/worker_model.h"
#include "hemiola/runtime/steps/arrivals.h"
#include "hemiola/runtime/steps/local_steps.h"

namespace hemiola::runtime {

// A new process that has only taken part in this operation has not yet shown that it can work.
inline constexpr const char* kPause = "a pause";

class Operations {
 public:
  Operations(uint32_t worker, WorkerSlot& slot, PositionTracker& position, WorkerModel& model,
             const ProgramModel& program, Arrivals& arrivals, LocalSteps& local,
             const CheckpointWriter& checkpoints, StateComparison& state)
      : worker_(worker),
        slot_(slot),
        position_(position),
        model_(model),
        program_(program),
        arrivals_(arrivals),
        local_(local),
        checkpoints_(checkpoints),
        state_(state) {}

  struct Call {
    std::string name;
    std::string arguments = {};
    std::vector<double> values = {};
    WorkerSlot::Attempt work = {};  // in each attempt, after synchronising; it may change `values`
    bool averages = true;           // the borrowed replicas, or compares the models of exact steps
    bool precedes_use_of_model = false;
    std::function<void()> before_end = {};  // if the job ends meanwhile
  };
  // Returns the sums of the workers' `values`.
  std::vector<double> run(const Call& call);

  // The stages of run(), for loops over blocks. begin() returns totals if an earlier attempt has
  // closed the pass, and close() unless the scheduler has withheld blocks.
  std::optional<PassTotals> begin(WorkerGeneration& generation);
  // Returns whether any worker has changed the model.
  bool synchronise(WorkerGeneration& generation, const std::string& call, bool averages = true);
  std::optional<PassTotals> close(WorkerGeneration& generation, std::string_view name,
                                  std::vector<double> values, std::vector<BlockDone> done = {});

  // As of the last operation, and equal in all workers.
  bool wants_pause() const { return wants_pause_; }
  uint64_t passes_with_changes() const { return passes_with_changes_; }
  uint32_t pass_after_average() const { return pass_after_average_; }
  // Whether the first operation after the latest step was one that uses the model.
  bool has_used_model_first() const {
    return steps_at_last_call_ == program_.steps_done() && has_used_model_first_;
  }
  void set_model_aside() { arrivals_.set_model_aside(); }
  void note_changes() { has_seen_changes_ = true; }

  void enter_blocks() { is_in_blocks_ = true; }
  // With `omits_barrier`, a directly following ensure_updates_applied() sends nothing.
  void leave_blocks(bool omits_barrier) { is_in_blocks_ = false, omits_barrier_ = omits_barrier; }
  bool is_inside_loop() const { return is_in_blocks_ || program_.micro_batches() > 0; }
  void require_outside_loops(std::string_view name) const;

  // For a push, edit or step outside of blocks and once().
  void note_write() { has_written_ = true; }
  bool has_written() const { return has_written_; }  // since the last operation
  void ensure_updates_applied(const Call& call);
  void require_no_updates(std::string_view since, std::string_view before);

 private:
  PassTotals advance(PassTotals totals);
  // Collective. The workers that agree with the leader repeat their call in the next generation.
  [[noreturn]] void fail_unless_like_leader(WorkerGeneration& generation,
                                            const std::string& call) const;

  const uint32_t worker_;
  WorkerSlot& slot_;
  PositionTracker& position_;
  WorkerModel& model_;
  const ProgramModel& program_;
  Arrivals& arrivals_;
  LocalSteps& local_;
  const CheckpointWriter& checkpoints_;
  StateComparison& state_;

  bool is_in_blocks_ = false, omits_barrier_ = false;
  bool has_written_ = false, has_seen_changes_ = false, wants_pause_ = false;
  uint64_t passes_with_changes_ = 0;
  uint32_t pass_after_average_ = 0;
  uint64_t steps_at_last_call_ = 0;
  bool has_used_model_first_ = false;
};

}  // namespace hemiola::runtime
