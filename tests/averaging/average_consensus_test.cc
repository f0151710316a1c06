// Simulated jobs under `consensus`.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/unstable/core/check.h"
#include "tests/averaging/average_rounds.h"

namespace hemiola::averaging {
namespace {

const char* const kGraphs[] = {"", "ring", "random(3)", "complete", "star", "torus", "tree"};

Trial consensus_trial(uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.options.rule = parse_average("consensus");
  trial.options.topology = kGraphs[seed % std::size(kGraphs)];
  Random random(seed);
  trial.nodes = 1 + static_cast<uint32_t>(random.below(6));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.floats = 1 + static_cast<uint32_t>(random.below(40));
  trial.network.jitter = microseconds(200);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(100 + static_cast<int64_t>(mix(seed, w.value, step) % 5000));
  };
  return trial;
}

// Rows of the matrix sum to one, both ends give an edge the same weight, and simply multiplying by
// the matrices gives the same replicas.
TEST(AverageConsensus, Every_round_is_one_multiplication_by_a_doubly_stochastic_matrix) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = consensus_trial(seed);
    RoundsRecorder watch(trial);
    const auto starts = set_random_initial_values(trial);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    Vectors x = in_double(starts);
    for (const auto& [round, records] : watch.rounds()) {
      ASSERT_EQ(records.size(), trial.workers()) << seed;
      watch.used(round);  // checks that both ends of each edge agree
      for (const auto& [w, record] : records) {
        double sum = record.row.own_weight;
        for (const double of : record.row.neighbour_weights) sum += of;
        EXPECT_NEAR(sum, 1, 1e-12);
        for (size_t i = 0; i < record.used.size(); ++i) {
          const uint32_t peer = watch.graph().neighbours[w][i];
          const auto& back = watch.graph().neighbours[peer];
          const size_t at = std::find(back.begin(), back.end(), w) - back.begin();
          EXPECT_EQ(record.row.neighbour_weights[i], records.at(peer).row.neighbour_weights[at]);
        }
      }
      x = watch.mixed(x, round);
    }
    EXPECT_GE(watch.rounds().size(), trial.steps) << seed;
    for (uint32_t w = 0; w < trial.workers(); ++w) {
      for (size_t i = 0; i < x[w].size(); ++i) EXPECT_NEAR(result.values[w][i], x[w][i], 1e-3);
    }
  }
}

// Every round multiplies the spread by at most rho^2, where rho is the graph's contraction factor.
TEST(AverageConsensus, The_spread_shrinks_at_the_rate_that_the_graph_guarantees) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Trial trial = consensus_trial(seed);
    RoundsRecorder watch(trial);
    const auto starts = set_random_initial_values(trial);
    ASSERT_TRUE(run(trial).outcome.finished) << seed;
    const double rho = contraction_of(watch.graph());
    Vectors x = in_double(starts);
    for (const auto& [round, records] : watch.rounds()) {
      const double before = spread_of(x);
      x = watch.mixed(x, round);
      // The estimate of rho is slightly too small, in the third digit.
      EXPECT_LE(spread_of(x), 1.01 * rho * rho * before + 1e-18) << seed << " round " << round;
    }
  }
}

// The final distances of the replicas from each other, and from the mean of their initial values.
struct FinalDistances {
  double spread = 0, error = 0;
};

FinalDistances final_distances_of(uint64_t seed, AverageSabotage sabotage) {
  Trial trial = consensus_trial(seed);
  trial.nodes = 6;
  trial.workers_per_node = 1;
  trial.options.topology = "random(3)";
  trial.options.sabotage = sabotage;
  trial.steps = 150;
  const auto wanted = mean_of(set_random_initial_values(trial));
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
  const std::vector<double> first(result.values[0].begin(), result.values[0].end());
  return {result.max_distance_from(first), result.max_distance_from(wanted)};
}

TEST(AverageConsensus, All_replicas_converge_to_the_mean_of_their_initial_values) {
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    const FinalDistances distances = final_distances_of(seed, AverageSabotage::none);
    EXPECT_LT(distances.spread, 1e-3) << seed;
    EXPECT_LT(distances.error, 1e-3) << seed;
  }
}

// Workers that only mix with their fastest neighbour also agree, but on another value. A test of
// the spread alone would not notice.
TEST(AverageConsensus, Mixing_with_the_fastest_only_is_caught_by_the_mean_and_not_by_the_spread) {
  int wrong_means = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    const FinalDistances distances = final_distances_of(seed, AverageSabotage::fastest_only);
    EXPECT_LT(distances.spread, 1e-3) << seed;
    wrong_means += distances.error > 1;
  }
  EXPECT_EQ(wrong_means, 100);
}

TEST(AverageConsensus, The_mean_is_preserved_over_ten_thousand_mixes) {
  Trial trial = consensus_trial(2);
  trial.nodes = 5;
  trial.workers_per_node = 2;
  trial.floats = 16;
  trial.steps = 1000;
  trial.network.jitter = microseconds(50);
  const auto starts = set_random_initial_values(trial);
  const auto wanted = mean_of(starts);
  const Result result = run(trial);
  ASSERT_TRUE(result.outcome.finished);
  for (size_t i = 0; i < wanted.size(); ++i) {
    double size = 0;
    for (const auto& s : starts) size += std::abs(s[i]) / 10;
    EXPECT_NEAR(result.mean(i), wanted[i], 1e-5 * size);
  }
}

TEST(AverageConsensus, Neighbours_are_at_most_one_round_apart_even_with_a_slow_worker) {
  Trial trial = consensus_trial(1);
  trial.nodes = 8;
  trial.workers_per_node = 1;
  trial.options.topology = "ring";
  trial.step_duration = [](WorkerId w, uint32_t) { return milliseconds(w.value == 0 ? 20 : 1); };
  RoundsRecorder watch(trial);
  uint32_t largest_gap = 0;
  watch.on_event = [&](const auto& nodes) {
    for (uint32_t w = 0; w < 8; ++w) {
      const uint32_t round = nodes[w]->round(WorkerId{w}), next = (w + 1) % 8;
      const uint32_t other = nodes[next]->round(WorkerId{next});
      largest_gap = std::max(largest_gap, std::max(round, other) - std::min(round, other));
    }
  };
  ASSERT_TRUE(run(trial).outcome.finished);
  EXPECT_EQ(largest_gap, 1u);
}

TEST(AverageConsensus, A_single_worker_performs_plain_gradient_descent) {
  for (const char* rule : {"consensus", "backup_workers"}) {
    Trial trial = consensus_trial(4);
    trial.nodes = trial.workers_per_node = 1;
    trial.floats = 3;
    trial.options.rule = parse_average(rule);
    float x = 0;
    trial.apply_step = [](WorkerId, uint32_t, std::span<float> v) {
      for (float& at : v) at -= 0.1f * (at - 5);
    };
    for (uint32_t s = 0; s < trial.steps; ++s) x += -0.1f * (x - 5);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << rule;
    EXPECT_NEAR(result.values[0][0], x, 1e-5) << rule;
  }
}

// On a complete graph Metropolis' weights are 1 / n.
TEST(AverageConsensus, A_complete_graph_gives_the_mean_in_one_round) {
  Trial trial = consensus_trial(5);
  trial.nodes = 5;
  trial.workers_per_node = 1;
  trial.options.topology = "complete";
  trial.steps = 1;
  const auto wanted = mean_of(set_random_initial_values(trial));
  EXPECT_LT(run(trial).max_distance_from(wanted), 1e-4);
}

TEST(AverageConsensus, The_same_seed_gives_the_same_bits) {
  Trial trial = consensus_trial(3);
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    for (float& v : x) v += 0.1f * static_cast<float>(mix(w.value, step) % 100);
  };
  const Result one = run(trial), two = run(trial);
  EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
  EXPECT_EQ(one.values, two.values);
}

}  // namespace
}  // namespace hemiola::averaging
