// The model that a program with steps keeps in its own memory, and how many steps it has taken.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/exact_steps.h"
#include "hemiola/runtime/rows/borrowed_replicas.h"
#include "hemiola/steps/calls.h"
#include "hemiola/steps/node_steps.h"
#include "hemiola/storage/snapshot_parts.h"

namespace hemiola::runtime {

// A clock that stands still while the worker waits for others.
Instant busy_time(WorkerGeneration& generation);

// It goes with the position to the new nodes.
struct Donors {
  std::vector<uint64_t> members, holders;  // the instances of their processes
  uint32_t generation = 0;

  auto fields() { return std::tie(members, holders, generation); }
};

class ProgramModel {
 public:
  ProgramModel(const BorrowedReplicas& replicas, Variables& variables);

  void declare(ExactModel model) { model_ = std::move(model); }
  bool exists() const { return static_cast<bool>(model_.save); }
  const ExactModel& declared() const { return model_; }
  bool is_local() const { return exists() && replicas_.are_in_use(); }

  uint64_t steps_done() const { return steps_done_; }
  uint32_t micro_batches() const { return micro_batches_; }  // of the open step; 0 outside of one
  uint32_t most_at_once() const { return most_at_once_; }
  void begin_step(uint32_t micro_batches, uint32_t most_at_once);
  void end_step(const steps::CommittedStep& step);
  void skip_to(uint64_t steps) { steps_done_ = steps; }
  const steps::StepOutcome& last_step() const { return outcome_; }
  std::span<float> result(size_t tensor) const;
  StepMemory pinnable_memory();

  // Collective, before an admission. Each machine that has room holds a copy of the state, so that
  // the job need not wait for the new nodes. If any does, these become late members.
  Donors copy_for_late_members(WorkerGeneration& generation);
  void release_copy(WorkerGeneration& generation);
  // A new process fetches the state from a node or a checkpoint, and loads it at its target.
  void fetch(WorkerGeneration& generation, const Donors& donors);
  Duration take_time_of_fetch() { return std::exchange(time_of_fetch_, {}); }  // of such a copy
  void load(bool continues_loop);
  // For the two answers to Arrive. The snapshot is held until release_offer(), over generations.
  void offer(WorkerGeneration& generation);
  // Returns the time that loading has taken.
  Duration replace_with(WorkerGeneration& generation, const steps::StateOffer& offer);
  void release_offer(WorkerGeneration& generation);
  // The state that was set aside, or else the current one. Throws Error unless it is finite.
  Snapshot snapshot_for_checkpoint();
  void set_aside();
  void drop_state_set_aside() { set_aside_.reset(); }

  struct Hashes {
    steps::ResultDigest weights;  // without what it takes from earlier comparisons
    steps::RestOfState rest;
  };
  Hashes hashes() const;
  steps::AuditAnswer answer_for(const Contribution& contribution,
                                std::span<const steps::RowGradient> rows) const;
  bool promises_equal_bits() const;
  // Both are of the whole run.
  std::vector<Conviction> convictions;
  std::optional<OtherBits> other_bits;

  bool last_step_was_finite() const;
  void require_finite();
  void note_finite() { finite_after_ = steps_done_; }
  bool is_behind = false;  // the next step is known to be committed

 private:
  Snapshot snapshot() const;
  void fetch_copy(WorkerGeneration& generation, const Donors& donors);
  std::optional<Snapshot> fetch_state(WorkerGeneration& generation, const transfer::Wanted& wanted);
  // Returns nothing if the donor has dropped it, which is followed by a new generation.
  std::optional<Snapshot> fetch_offered(WorkerGeneration& generation,
                                        const steps::StateOffer& offer);
  // What the engine itself can see: a result of the last step, or the averaged values.
  std::string name_of_non_finite_input() const;
  std::string name_of_non_finite() const;
  uint64_t hash() const;
  uint64_t rounding() const;

  const BorrowedReplicas& replicas_;
  ExactModel model_;
  steps::NodeSteps* node_ = nullptr;
  uint64_t steps_done_ = 0;
  steps::Exponent first_exponent_ = steps::kAllZero;  // of the run's first gradient that has one
  uint32_t micro_batches_ = 0, most_at_once_ = 1;
  steps::StepOutcome outcome_;
  float* copy_of_result_ = nullptr;
  steps::StepStart start_;  // of step `steps_done_`
  std::optional<Snapshot> fetched_, set_aside_;
  bool uses_transfer_ = false, holds_copy_ = false;
  Duration time_of_fetch_;
  uint64_t offers_ = 0, copy_on_offer_ = 0;  // a count, and an id unless it is 0
  std::optional<uint64_t> finite_after_;     // steps_done() when the model was last found finite
};

}  // namespace hemiola::runtime
