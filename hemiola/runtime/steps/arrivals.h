// The program's side of steps/arrival_barrier.h.
//
// Models are compared and may be repaired every `check_every` steps, and in a generation's steps up
// to the first without late members. They are also compared in the first operation after a step
// that may use them, which precedes any checkpoint or save. Later ones are too late, because an
// evaluation or once() may change the model of a single node.
#pragma once

#include <algorithm>
#include <optional>
#include <tuple>

#include "hemiola/runtime/steps/program_model.h"
#include "hemiola/runtime/worker/state_comparison.h"

namespace hemiola::runtime {

class Arrivals {
 public:
  Arrivals(const PositionTracker& position, ProgramModel& model, BorrowedReplicas& replicas,
           StateComparison& state)
      : position_(position), model_(model), replicas_(replicas), state_(state) {}

  // Announces the current step or collective operation, once in each generation, and offers or
  // loads the state if asked to. Returns false at a step that is committed already.
  bool meet(WorkerGeneration& generation, bool wants_pause = false);
  // See ExactSteps::has_late_members(). A collective operation has waited for them.
  bool has_late_members() const {
    return model_.last_step().had_late_members && met_at_ &&
           std::get<2>(*met_at_) < model_.steps_done();
  }
  void repair_models_next() { next_ = Check::repair, next_repair_ = {}; }     // whatever it costs
  void compare_models_next() { next_ = std::max(next_, Check::comparison); }  // if it has stepped
  // The next comparison is of the model as it is now, because the training loop has ended.
  void set_model_aside();
  bool is_check_due() const { return model_.steps_done() % model_.declared().check_every == 0; }
  // Whether meet() checks that the model is finite, once it knows that no single node is at fault.
  bool checks_finiteness() const { return has_peers_ && !model_.is_local(); }

 private:
  enum class Check : uint8_t { none, comparison, repair };

  Check check_in(uint64_t generation) const;
  steps::Arrival arrival(uint64_t generation, Instant now) const;
  void note_transfer(WorkerGeneration& generation, Duration cost);
  void on_proceed(const steps::Arrival& arrival);
  bool has_stepped() const { return compared_after_ && model_.steps_done() > *compared_after_; }

  const PositionTracker& position_;
  ProgramModel& model_;
  BorrowedReplicas& replicas_;
  StateComparison& state_;
  std::optional<std::tuple<uint64_t, uint32_t, uint64_t>> met_at_;  // generation, pass, steps
  bool has_peers_ = false;                                          // at that arrival
  Check next_ = Check::repair;
  std::optional<uint64_t> compared_after_;  // steps
  uint64_t generation_of_last_step_ = 0;    // without late members
  Instant next_repair_;                     // of rounding, at the earliest
  std::optional<ProgramModel::Hashes> set_aside_;
};

}  // namespace hemiola::runtime
