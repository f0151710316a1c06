// A test model that counts its examples, to show whether a cluster loses updates. Each example adds
// 1 to its own row of kOwn, and 1 to one of the kHot rows of kShared, for which all workers
// contend. After a failure, part of a block may be counted twice, but no example may be missing.
#pragma once

#include "models/task.h"

namespace hemiola {

struct CountOptions {
  uint32_t examples = 100'000;
  uint32_t epochs = 1;
  uint32_t batch = 64;    // examples in a training step
  uint32_t block = 1000;  // examples in a block
};

class CountTask final : public Task {
 public:
  static constexpr TableId kOwn{0}, kShared{1};
  static constexpr uint32_t kHot = 64;

  // Throws Error if a count would reach 2^24, beyond which floats are not exact.
  explicit CountTask(const CountOptions& options);

  std::vector<TableSpec> tables() const override;
  BlockPlan plan(uint32_t workers) const override;
  LossSum train(const Work& work, Parameters& params) const override;

  // The metrics "missing" and "repeated" sum how far the counts are below and above their right
  // values.
  uint32_t evaluation_parts() const override { return kParts; }
  size_t metric_sums() const override { return 2; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override;
  std::vector<Metric> metrics(std::span<const double> sums) const override;

 private:
  static constexpr uint32_t kParts = 16;

  void compare(TableId table, std::span<const Key> keys, Parameters& params,
               std::span<double> sums) const;
  double expected(TableId table, Key key) const;

  CountOptions options_;
};

}  // namespace hemiola
