#include "models/hot_row_warmup.h"

#include <gtest/gtest.h>

#include <cmath>
#include <vector>

namespace hemiola {
namespace {

constexpr uint64_t kStepsInEpoch = 1000;
constexpr Key kInEveryStep{0}, kInSomeSteps{1}, kRare{2};
const std::vector<float> kUses = {50'000, 200, 3};

TEST(HotRowWarmup, A_single_worker_keeps_the_full_rate) {
  const HotRowWarmup warmup(kUses, kStepsInEpoch, 1);
  for (const Key key : {kInEveryStep, kInSomeSteps, kRare}) EXPECT_EQ(warmup.at(key, 1), 1);
}

TEST(HotRowWarmup, Rows_that_more_workers_change_at_once_warm_up_more_slowly) {
  const HotRowWarmup few(kUses, kStepsInEpoch, 4), many(kUses, kStepsInEpoch, 16);
  EXPECT_LT(many.at(kInEveryStep, 100), few.at(kInEveryStep, 100));
  EXPECT_LT(many.at(kInEveryStep, 100), many.at(kInSomeSteps, 100));
  EXPECT_LT(many.at(kInSomeSteps, 100), 1);
  EXPECT_EQ(many.at(kRare, 1), 1);
  EXPECT_GT(many.at(kInEveryStep, 100 * kStepsInEpoch), 0.99);
}

TEST(HotRowWarmup, The_concurrent_steps_of_all_workers_sum_to_less_than_one_initial_step) {
  for (const uint32_t workers : {2, 16, 64}) {
    const HotRowWarmup warmup(kUses, kStepsInEpoch, workers);
    for (uint64_t step = workers; step < 100 * kStepsInEpoch; step += workers) {
      // A worker's copy lacks the squared gradients of the others' current steps.
      const double length = warmup.at(kInEveryStep, step) / std::sqrt(step - workers + 1);
      ASSERT_LT(workers * length, 1) << workers << " workers, step " << step;
    }
  }
}

}  // namespace
}  // namespace hemiola
