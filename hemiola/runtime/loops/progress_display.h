// Estimates the job's progress and speed from this node's own work, so that no message is needed.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/runtime/worker/generation.h"
#include "hemiola/steps/messages.h"

namespace hemiola::runtime {

// A finished block's values in the progress log are its examples, and then the sums of Run::add().
double examples_done_in(const ProgressLog& log);

class ProgressDisplay {
 public:
  ProgressDisplay(const Declarations& declared, const PositionTracker& position)
      : declared_(declared), position_(position) {}

  void begin_generation() { examples_before_generation_.reset(); }
  void begin_blocks(uint64_t examples) { plan_examples_ = examples, own_examples_ = own_loss_ = 0; }
  void after_step_in_block(WorkerGeneration& generation, size_t examples);
  void after_block(double examples, double loss) { own_examples_ += examples, own_loss_ += loss; }
  // `in_all_shares` counts the micro-batches of a local step, and is 0 for an exact one.
  void after_step(WorkerGeneration& generation, const Position::InnerLoop& loop,
                  uint64_t steps_done, const steps::StepOutcome& outcome, uint32_t in_all_shares);

  void record_block_cost(double ns_per_example);
  double median_block_cost();

 private:
  uint32_t planned_epochs() const;  // 0 if that is unknown

  const Declarations& declared_;
  const PositionTracker& position_;
  uint64_t plan_examples_ = 0, examples_in_step_ = 0;
  double own_examples_ = 0, own_loss_ = 0;
  std::optional<double> examples_before_generation_;  // of the job, over all epochs
  std::vector<double> block_costs_;                   // the most recent ones
  size_t blocks_timed_ = 0;
};

}  // namespace hemiola::runtime
