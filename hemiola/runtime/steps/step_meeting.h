// The program's side of steps/meeting.h.
#pragma once

#include <optional>
#include <tuple>

#include "hemiola/runtime/steps/program_model.h"

namespace hemiola::runtime {

class StepMeeting {
 public:
  StepMeeting(const PositionTracker& position, ProgramModel& model, BorrowedReplicas& replicas)
      : position_(position), model_(model), replicas_(replicas) {}

  // Announces the current step or collective operation, once in each generation, and gives or loads
  // the state if asked to. Returns false at a step that is committed already.
  bool meet(WorkerGeneration& generation, bool wants_pause = false);
  void compare_models_next() { has_compared_ = false; }

 private:
  steps::Arrival arrival(WorkerGeneration& generation) const;

  const PositionTracker& position_;
  ProgramModel& model_;
  BorrowedReplicas& replicas_;
  std::optional<std::tuple<uint64_t, uint32_t, uint64_t>> met_at_;  // generation, pass, steps
  bool has_compared_ = false;
};

}  // namespace hemiola::runtime
