// What tables send on a slow link, and what they keep sending on a fast one.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "hemiola/hemiola.h"

namespace hemiola {
namespace {

constexpr size_t kDim = 64, kBatches = 10, kBatchRows = 200, kSteps = 100;

// In each step, a worker adds 1 to some columns of one of ten batches of rows.
struct CountingJob {
  std::string scheme;
  double mbit = 100, latency = 1e-4;
  bool prefetches = false;
  size_t columns = 1;

  double seconds() const {
    const Config config{
        .nodes = 4,
        .scheme = scheme,
        .settings = {"sync.copies=1"},
        .writes_files = false,
        .output = {.quiet = true},
        .simulation = {
            .ns_per_example = 1e6, .latency = latency, .bytes_per_second = mbit * 1e6 / 8}};
    double took = 0;
    simulate(config, [&](Run& run) { took = std::max(took, train(run)); });
    return took;
  }

  double train(Run& run) const {
    const Table table = run.table("counts", {.rows = kBatches * kBatchRows, .dim = kDim});
    const auto keys = [&](size_t step) {
      std::vector<uint64_t> batch;
      for (size_t i = 0; i < kBatchRows; ++i)
        batch.push_back((step + 3 * run.id()) % kBatches * kBatchRows + i);
      return batch;
    };
    std::vector<float> ones(kBatchRows * kDim);
    for (size_t i = 0; i < ones.size(); ++i) ones[i] = i % kDim < columns;
    run.barrier();
    const double begin = run.now();
    for (size_t step = 0; step < kSteps; ++step) {
      // Each worker has added to the row once in every ten steps.
      EXPECT_GE(table.pull(keys(step))[0][0], (std::max<size_t>(step, 3) - 3) / kBatches * 4);
      table.push(keys(step), ones);
      if (prefetches) table.prefetch(keys(step + 1));
      run.step(1);
    }
    const double took = run.now() - begin;
    run.barrier();
    EXPECT_EQ(table.pull(keys(0))[kBatchRows - 1][0], kSteps / kBatches * 4);
    return took;
  }
};

TEST(SlowLink, Pushes_of_few_columns_take_little_time) {
  EXPECT_LT(CountingJob{"ssp(3)"}.seconds(),
            (0.8 * CountingJob{.scheme = "ssp(3)", .columns = kDim}.seconds()));
}

TEST(SlowLink, Refreshes_that_no_read_needs_give_way) {
  const double on_demand = CountingJob{"ssp(3)"}.seconds();
  EXPECT_LT(CountingJob{"essp(3)"}.seconds(), 1.25 * on_demand);
  EXPECT_LT((CountingJob{.scheme = "ssp(3)", .prefetches = true}.seconds()), 1.25 * on_demand);
}

TEST(SlowLink, Refreshes_go_on_over_a_link_that_is_only_long) {
  EXPECT_LT((CountingJob{"essp(3)", 10'000, 0.02}.seconds()),
            (0.7 * CountingJob{"ssp(3)", 10'000, 0.02}.seconds()));
}

}  // namespace
}  // namespace hemiola
