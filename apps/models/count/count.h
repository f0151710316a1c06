// A test model that only counts its examples. The right result is known, so it shows whether a
// cluster loses updates. The model has two parameter tables, whose rows are single floats. Each
// example adds 1 to a row of its own in the table kOwn, and 1 to one of the kHot rows of the table
// kShared, which all workers contend for.
//
// Floats are exact for whole numbers up to 2^24. If a node fails within a block (a part of the
// examples that a worker takes at once), the block is repeated and part of it is counted twice, but
// every example must be counted at least once in each epoch.
#pragma once

#include "models/task.h"

namespace hemiola {

struct CountOptions {
  uint32_t examples = 100'000;
  uint32_t epochs = 1;    // each example is counted once in each epoch
  uint32_t batch = 64;    // examples in a training step
  uint32_t block = 1000;  // examples in a block
};

// Task is the interface through which the training loop runs a built-in model on its data.
class CountTask final : public Task {
 public:
  static constexpr TableId kOwn{0}, kShared{1};
  static constexpr uint32_t kHot = 64;

  // Throws Error if the count in a row would reach 2^24.
  explicit CountTask(const CountOptions& options);

  std::vector<TableSpec> tables() const override;
  // Divides the examples into blocks.
  BlockPlan plan(uint32_t workers) const override;
  // Counts the examples of the block that `work` names. `params` gives access to the tables. The
  // loss is always 0.
  LossSum train(const Work& work, Parameters& params) const override;

  // There are two metrics: "missing" sums how far the counts of both tables are below their right
  // values, and "repeated" how far they are above them. The rows are divided into
  // evaluation_parts() parts, which workers evaluate separately. evaluate() adds the result of one
  // part to the metric_sums() numbers in `sums`, and metrics() gets the totals over all parts.
  uint32_t evaluation_parts() const override { return kParts; }
  size_t metric_sums() const override { return 2; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  static constexpr uint32_t kParts = 16;

  // Adds to `sums` how far the counts in these rows are below and above expected().
  void compare(TableId table, std::span<const Key> keys, Parameters& params,
               std::span<double> sums) const;
  // The right count of this row after all epochs.
  double expected(TableId table, Key key) const;

  CountOptions options_;
};

}  // namespace hemiola
