// Under `consensus` and `backup_workers`, no update is lost or counted twice, however unevenly the
// work is distributed and whatever happens to messages.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/schemes/neighbour_rounds.h"
#include "hemiola/sim/faults.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {
namespace {

class AverageRoundsLoss : public testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Rules, AverageRoundsLoss, testing::Values("consensus", "backup_workers"),
                         [](const auto& at) { return std::string(at.param); });

// Workers add whole numbers in each step of three passes, with different numbers of steps.
Trial rounds_trial(const char* rule, uint64_t seed) {
  const char* const topologies[] = {"", "ring", "random(3)", "complete", "star", "torus", "tree"};
  Trial trial;
  trial.seed = seed;
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.options.rule = parse_average(rule);
  trial.options.topology = topologies[seed % std::size(topologies)];
  Random random(seed);
  trial.nodes = 1 + static_cast<uint32_t>(random.below(6));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.floats = 1 + static_cast<uint32_t>(random.below(40));
  trial.passes = 3;
  trial.network.jitter = microseconds(static_cast<int64_t>(random.below(3) * 400));
  trial.network.latency = microseconds(static_cast<int64_t>(5 + random.below(2) * 600));
  trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 12); };
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(100 + static_cast<int64_t>(mix(seed, w.value, step) % 5000));
  };
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    for (float& v : x) v += static_cast<float>(1 + (w.value + step) % 7);
  };
  return trial;
}

void expect_nothing_lost(const Trial& trial) {
  double sum = 0;
  for (uint32_t w = 0; w < trial.workers(); ++w) {
    for (uint32_t s = 0; s < trial.passes * trial.steps_of(WorkerId{w}); ++s)
      sum += 1 + (w + s) % 7;
  }
  const Result result = run(trial);
  ASSERT_TRUE(result.outcome.finished) << trial.seed << " " << result.outcome.stuck_reason;
  const double expected = sum / trial.workers();
  for (size_t i = 0; i < trial.floats; ++i) {
    EXPECT_NEAR(result.mean(i), expected, 1e-5 * expected + 1e-6) << trial.seed;
    EXPECT_NEAR(result.means.back()[i], expected, 1e-5 * expected + 1e-6) << trial.seed;
  }
}

TEST_P(AverageRoundsLoss, Workers_with_unequal_work_finish_without_losing_updates) {
  for (uint64_t seed = 1; seed <= 200; ++seed) expect_nothing_lost(rounds_trial(GetParam(), seed));
}

TEST_P(AverageRoundsLoss, Repeated_or_truncated_messages_do_not_change_the_mean) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = rounds_trial(GetParam(), seed);
    Random random(seed);
    trial.alter_messages = [&](std::vector<Outbox::Send>& sends, size_t first) {
      for (size_t i = first, n = sends.size(); i < n; ++i) {
        if (sends[i].kind < Kind::mix) continue;
        const bool over_a_link = sends[i].stream.number > 0;
        if (over_a_link && random.chance(0.2)) sends.push_back(Outbox::Send(sends[i]));
        if (random.chance(0.1)) {
          Outbox::Send truncated = sends[i];
          truncated.body = truncated.body.slice(0, truncated.body.size() / 2);
          sends.push_back(std::move(truncated));
        }
      }
    };
    expect_nothing_lost(trial);
  }
}

TEST_P(AverageRoundsLoss, Network_faults_and_frozen_nodes_lose_no_updates) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = rounds_trial(GetParam(), seed);
    sim::RandomFaultOptions options;
    options.nodes = trial.nodes;
    options.horizon = milliseconds(60);
    options.longest = milliseconds(8);
    options.faults_per_node = 6;
    // Faults end before the exact mean at the end of the pass.
    trial.passes = 1;
    trial.steps_of = [seed](WorkerId w) {
      return static_cast<uint32_t>(w.value == 0 ? 45 : mix(seed, w.value) % 30);
    };
    if (trial.nodes > 1) trial.faults = sim::random_faults(seed, options);
    expect_nothing_lost(trial);
  }
}

}  // namespace
}  // namespace hemiola::averaging
