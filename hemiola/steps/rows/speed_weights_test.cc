#include "hemiola/steps/rows/speed_weights.h"

#include <gtest/gtest.h>

#include "hemiola/core/random.h"
#include "hemiola/steps/speed_estimate.h"

namespace hemiola::steps {
namespace {

// Takes steps of a second, and returns how often the weights have changed. Each micro-batch takes
// up to 40 % more or less than usual, and one in fifty stalls.
int changes_in(SpeedWeights& weights, int steps, const std::vector<double>& usual, Instant& now) {
  Random random(1);
  std::vector<SpeedEstimate> estimates(usual.size());
  int changes = 0;
  for (int step = 0; step < steps; ++step) {
    std::vector<double> measured;
    for (size_t n = 0; n < usual.size(); ++n) {
      for (int micro_batch = 0; micro_batch < 4; ++micro_batch)
        estimates[n].add(usual[n] * (random.chance(0.02) ? 10 : 0.6 + 0.8 * random.uniform()), now);
      measured.push_back(estimates[n].settled());
    }
    changes += weights.update(measured, now = now + seconds(1));
  }
  return changes;
}

TEST(SpeedWeights, Noise_changes_nothing_and_a_lasting_difference_is_followed_within_a_few_steps) {
  SpeedWeights weights(3);
  Instant now;
  EXPECT_EQ(changes_in(weights, 1000, {1, 1, 1}, now), 0);
  EXPECT_GT(changes_in(weights, 8, {1, 2, 4}, now), 0);
  EXPECT_NEAR(weights.of(0) / weights.of(2), 4, 1.2);
  EXPECT_LE(changes_in(weights, 1000, {10, 20, 40}, now), 1);
}

TEST(SpeedWeights, A_new_generation_keeps_the_shares_and_takes_a_newcomer_for_average) {
  SpeedWeights weights(3);
  EXPECT_TRUE(weights.update(std::vector<double>{1, 4, 0}, {}, true));
  EXPECT_NEAR(weights.of(0), 2, 1e-9);
  EXPECT_NEAR(weights.of(1), 0.5, 1e-9);
  EXPECT_EQ(weights.of(2), 1);
}

}  // namespace
}  // namespace hemiola::steps
