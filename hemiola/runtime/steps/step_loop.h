// ExactSteps::steps(). Steps are not passes of the progress log, so the workers meet at a boundary
// only if the last step's outcome asks for a pause.
#pragma once

#include <optional>
#include <string>

#include "hemiola/runtime/loops/boundaries.h"
#include "hemiola/runtime/loops/progress_display.h"

namespace hemiola::runtime {

class StepLoop {
 public:
  StepLoop(const SyncOptions& sync, WorkerSlot& slot, Variables& variables,
           PositionTracker& position, ProgramModel& model, BorrowedReplicas& replicas,
           Arrivals& arrivals, LocalSteps& local, Operations& operations, Boundaries& boundaries,
           ProgressDisplay& display)
      : sync_(sync),
        slot_(slot),
        position_(position),
        model_(model),
        replicas_(replicas),
        arrivals_(arrivals),
        local_(local),
        operations_(operations),
        boundaries_(boundaries),
        display_(display) {
    variables.add_counters("loops of steps", loops_);
  }

  // `handle` identifies the program's loop object, which a garbage collector may keep for long.
  std::optional<uint64_t> first(const void* handle, uint64_t count, const std::string& data);
  std::optional<uint64_t> next(const void* handle);
  void leave(const void* handle);
  void leave() { leave(open_); }

  void before_micro_batches();
  uint32_t loops_begun() const { return loops_; }

 private:
  // For a process on its way. Returns false if the job has finished this loop.
  bool continue_from_target();
  std::optional<uint64_t> begin_step(bool pause_is_due);
  void mark();
  void pause();
  void end(bool by_break);
  void switch_to_local_steps_if_due();

  const SyncOptions& sync_;
  WorkerSlot& slot_;
  PositionTracker& position_;
  ProgramModel& model_;
  BorrowedReplicas& replicas_;
  Arrivals& arrivals_;
  LocalSteps& local_;
  Operations& operations_;
  Boundaries& boundaries_;
  ProgressDisplay& display_;

  uint32_t loops_ = 0;
  const void* open_ = nullptr;
  Position::InnerLoop loop_;
  uint64_t steps_before_iteration_ = 0;
  uint32_t first_pass_of_iteration_ = 0;
};

}  // namespace hemiola::runtime
