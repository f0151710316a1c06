// The state of the tables' optimizers that is not in their rows: learning rates and counts of
// pushes.
#pragma once

#include <deque>
#include <set>
#include <span>
#include <vector>

#include "hemiola/runtime/position/variables.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/table/client.h"

namespace hemiola::runtime {

class OptimizerSteps {
 public:
  explicit OptimizerSteps(const Declarations& declared) : declared_(declared) {}

  void add_table(TableId table, Variables& variables);
  void set_learning_rate(TableId table, double rate);
  float learning_rate(TableId table);
  OptimizerStep next_step(TableId table);

  // Adam's bias correction depends on the count of pushes. Whenever the workers synchronise, they
  // sum adam_counts() and adopt the mean count of those that have pushed.
  std::vector<double> adam_counts();
  void share_adam_counts(std::span<const double> sums);

 private:
  struct OptimizerProgress {
    uint64_t pushes = 0;
    double learning_rate = -1;  // negative: the declared one
  };

  OptimizerProgress& progress_of(TableId table);
  std::vector<TableId> tables_with_adam() const;

  const Declarations& declared_;
  std::deque<OptimizerProgress> progress_;  // by table, at stable addresses
  std::set<uint32_t> pushed_with_adam_;     // since share_adam_counts()
};

}  // namespace hemiola::runtime
