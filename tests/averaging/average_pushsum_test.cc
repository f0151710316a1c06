// Simulated jobs under push-sum. The total mass is conserved, every replica converges to the mean,
// and no worker's mass vanishes.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/average/schemes/pushsum.h"
#include "tests/averaging/average_troubles.h"
#include "tests/support/largest_error.h"

namespace hemiola::averaging {
namespace {

using Sabotage = AverageSabotage;
using Strategies = std::vector<const Strategy*>;

const PushSum& at(const Strategies& strategies, uint32_t node) {
  return dynamic_cast<const PushSum&>(*strategies[node]);
}

// Measured after every event.
struct PushSumStats {
  double least_mass = 1;
  double mass_drift = 0;  // sum over all workers and messages in flight, minus 1 for each worker
  StalenessHistogram lateness;
};

void record_push_sum_stats(Trial& trial, PushSumStats& stats) {
  trial.after_event = [&stats, nodes = trial.nodes,
                       per_node = trial.workers_per_node](const Strategies& strategies) {
    std::vector<double> sums(strategies[0]->masses(WorkerId{0}).size());  // by chunk
    stats.lateness = {};
    for (uint32_t n = 0; n < nodes; ++n) {
      const PushSum& push_sum = at(strategies, n);
      stats.lateness += push_sum.lateness();
      for (uint32_t w = n * per_node; w < (n + 1) * per_node; ++w) {
        const auto masses = push_sum.masses(WorkerId{w});
        stats.least_mass = std::min(stats.least_mass, std::ranges::min(masses));
        for (size_t chunk = 0; chunk < sums.size(); ++chunk) sums[chunk] += masses[chunk];
      }
      for (const PushSum::ShareHead& p : push_sum.open()) {
        if (!at(strategies, p.to.value / per_node).has(p)) sums[p.chunk] += p.mass;
      }
    }
    for (const double sum : sums) {
      stats.mass_drift = test::larger_error(stats.mass_drift, std::abs(sum - nodes * per_node));
    }
  };
}

// A lower bound on the mass of a worker. In the worst case it receives nothing for as long as the
// delay bound allows, and then only from workers that are in the same situation.
double mass_lower_bound(const Trial& trial) {
  const Topology topology =
      parse_topology(trial.options.topology.empty() ? "one-peer" : trial.options.topology);
  size_t most = 0;
  for (const auto& out : graph_of(topology, trial.workers(), 0, trial.seed).out) {
    most = std::max(most, out.size());
  }
  return std::pow(1.0 + static_cast<double>(most), -2.0 * (trial.options.rule.max_lag + 3.0));
}

Trial push_trial(uint64_t seed, uint32_t nodes, const std::string& topology) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average("pushsum");
  trial.options.topology = topology;
  trial.nodes = nodes;
  trial.floats = 5;
  trial.network.jitter = microseconds(200);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(200 + static_cast<int64_t>(mix(seed, w.value, step) % 2000));
  };
  return trial;
}

Trial push_trial_with_faults(uint64_t seed) {
  Random random(seed);
  const char* topologies[] = {"", "exponential", "ring", "star", "tree", "torus", "expander(3)"};
  Trial trial = push_trial(seed, 1 + static_cast<uint32_t>(random.below(7)),
                           topologies[random.below(std::size(topologies))]);
  trial.has_tiny_chunks = seed % 12 == 0;  // recording the masses makes these runs expensive
  trial.options.rule.max_lag = static_cast<uint32_t>(random.below(5));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.passes = 1 + static_cast<uint32_t>(random.below(3));
  trial.network.latency = microseconds(20 + static_cast<int64_t>(random.below(3000)));
  trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 40); };
  if (random.chance(0.5)) trial.alter_messages = duplicate_messages(seed);
  if (random.chance(0.5) && trial.nodes > 1) {
    trial.passes = 1;
    trial.steps_of = [seed](WorkerId w) {
      return 60 + static_cast<uint32_t>(mix(seed, w.value) % 40);
    };
    drop_links(trial, random);
  }
  return trial;
}

TEST(AveragePushSum, Mass_is_conserved_despite_idle_workers_and_lost_or_repeated_messages) {
  std::map<std::string, uint64_t> reasons;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Trial trial = push_trial_with_faults(seed);
    PushSumStats stats;
    record_push_sum_stats(trial, stats);
    Result result;
    ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << "seed " << seed << " " << result.outcome.stuck_reason;
    ASSERT_LT(stats.mass_drift, 1e-9) << seed;
    ASSERT_GE(stats.least_mass, mass_lower_bound(trial)) << seed << " " << trial.options.topology;
    ASSERT_LE(stats.lateness.max(), trial.options.rule.max_lag) << seed;
    for (const auto& [reason, times] : result.reasons) reasons[reason] += times;
  }
  EXPECT_EQ(reasons.size(), 2u);
  for (const auto& [reason, times] : reasons) EXPECT_GT(times, 5000u) << reason;
}

TEST(AveragePushSum, A_share_that_follows_a_lost_share_is_added_once_after_both_are_resent) {
  ManualTwoNodeJob job("pushsum");
  const auto lost = job.step(0, 8), second = job.step(0, 4);
  EXPECT_TRUE(job.deliver(second[0]).empty());
  EXPECT_EQ(job.value(1), 0);
  const auto resent = job.reconnect(0);
  ASSERT_EQ(resent.size(), 2u);
  for (int delivery = 0; delivery < 2; ++delivery) {
    for (const auto& send : resent) {
      for (const auto& ack : job.deliver(send)) job.deliver(ack);
    }
  }
  EXPECT_EQ(job.value(0) + job.value(1), 12);
  EXPECT_EQ(job.value(1), 8);
  EXPECT_EQ(job.strategy(0).masses(WorkerId{0})[0], 0.25);
  EXPECT_EQ(job.strategy(1).masses(WorkerId{1})[0], 1.75);
  EXPECT_TRUE(job.reconnect(0).empty());
}

// Some workers take 300 steps per pass, while the others become idle after at most two.
TEST(AveragePushSum, Idle_workers_neither_drain_the_mass_of_others_nor_block_them) {
  for (const char* topology : {"", "exponential", "ring", "star", "complete"}) {
    for (const uint32_t nodes : {2u, 3u, 5u, 8u}) {
      for (const uint32_t busy_workers : {1u, 2u, 7u}) {
        Trial trial = push_trial(nodes * 10 + busy_workers, nodes, topology);
        trial.options.rule.max_lag = busy_workers % 3;
        trial.passes = 2;
        trial.has_tiny_chunks = nodes == 3 && busy_workers == 2;
        trial.steps_of = [=](WorkerId w) {
          return mix(w.value, nodes) % nodes < busy_workers ? 300 : w.value % 3;
        };
        PushSumStats stats;
        record_push_sum_stats(trial, stats);
        Result result;
        ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
            << topology << " " << nodes << " " << result.outcome.stuck_reason;
        EXPECT_GE(stats.least_mass, mass_lower_bound(trial)) << topology << " " << nodes;
        EXPECT_LT(stats.mass_drift, 1e-9);
      }
    }
  }
}

TEST(AveragePushSum, Without_gradients_all_replicas_converge_to_the_initial_mean) {
  for (const char* topology : {"", "exponential", "ring", "star", "random(3)", "complete"}) {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
      Trial trial = push_trial(seed, 4 + static_cast<uint32_t>(seed % 5), topology);
      trial.options.rule.max_lag = static_cast<uint32_t>(seed % 5);
      trial.steps = 300;
      trial.has_tiny_chunks = seed > 8;
      EXPECT_LT(consensus_of(trial).error, 1e-3) << topology << " " << seed;
    }
  }
}

// A test that only checked the spread would pass with either defect.
TEST(AveragePushSum, Losing_or_resetting_mass_makes_the_replicas_agree_on_a_wrong_value) {
  for (const auto sabotage : {Sabotage::resets_mass, Sabotage::lost_shares}) {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
      Trial trial = push_trial(seed, 8, "");
      trial.steps = sabotage == Sabotage::lost_shares ? 100 : 300;
      trial.options.sabotage = sabotage;
      const Consensus c = consensus_of(trial);
      EXPECT_LT(c.spread, 1e-3) << seed;
      EXPECT_GT(c.error, 0.1) << seed;
    }
  }
}

TEST(AveragePushSum, On_the_one_peer_graph_n_workers_reach_the_exact_mean_in_log2_n_steps) {
  for (const uint32_t power : {1u, 2u, 3u, 4u}) {
    Trial trial = push_trial(power, 1u << power, "one-peer");
    trial.options.rule.max_lag = 0;
    trial.steps = power;
    // In lockstep: the messages of a step arrive when all workers have sent theirs.
    trial.start_spread = {};
    trial.network.latency = milliseconds(1);
    trial.step_duration = [](WorkerId, uint32_t) { return milliseconds(5); };
    const auto expected = mean_of(set_random_initial_values(trial));
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished);
    EXPECT_EQ(result.max_distance_from(expected), 0) << power;
  }
}

// One worker is slow at times, so the faster workers have to wait for its messages.
TEST(AveragePushSum, The_delay_of_messages_reaches_its_bound_but_does_not_exceed_it) {
  for (const uint32_t late : {0u, 1u, 4u, 9u}) {
    Trial trial = push_trial(late, 8, "");
    trial.options.rule.max_lag = late;
    trial.steps = 200;
    trial.step_duration = [](WorkerId w, uint32_t step) {
      return microseconds(static_cast<int64_t>(w.value == 3 && step % 50 < 10 ? 20'000 : 500));
    };
    PushSumStats stats;
    record_push_sum_stats(trial, stats);
    uint32_t largest_step_gap = 0;
    const auto inner = trial.after_event;
    trial.after_event = [&](const Strategies& strategies) {
      inner(strategies);
      uint32_t most = 0, least = UINT32_MAX;
      for (uint32_t w = 0; w < 8; ++w) {
        most = std::max(most, at(strategies, w).steps(WorkerId{w}));
        least = std::min(least, at(strategies, w).steps(WorkerId{w}));
      }
      largest_step_gap = std::max(largest_step_gap, most - least);
    };
    const Result result = run(trial);
    EXPECT_EQ(stats.lateness.max(), late);
    EXPECT_GE(stats.least_mass, mass_lower_bound(trial));
    // Each of a worker's three edges is used every third step.
    EXPECT_LE(largest_step_gap, 3 * (late + 3));
    EXPECT_GE(largest_step_gap, late);
    EXPECT_GT(result.reasons.at("a missing message arrived"), 4u);
  }
}

TEST(AveragePushSum, A_worker_sends_its_values_to_each_out_neighbour_once_in_a_step) {
  for (const auto& [topology, edges] : {std::pair{"one-peer", 8}, {"exponential", 24}}) {
    Trial trial = push_trial(2, 8, topology);
    trial.floats = 10'000;
    trial.steps = 40;
    // The workers are equally fast, because idle workers would push a few more times.
    trial.step_duration = [](WorkerId, uint32_t) { return milliseconds(5); };
    const Result result = run(trial);
    const double sends_for_final_mean = 2 * 7;
    const double expected = (40.0 * edges + sends_for_final_mean) * trial.floats * sizeof(float);
    EXPECT_NEAR(static_cast<double>(result.bytes_sent), expected, 0.01 * expected) << topology;
  }
}

TEST(AveragePushSum, A_single_worker_does_plain_gradient_descent) {
  Trial trial = push_trial(1, 1, "");
  trial.floats = 1;
  trial.steps = 40;
  trial.apply_step = [&](WorkerId, uint32_t, std::span<float> x) { x[0] -= 0.25f * (x[0] - 3); };
  float plain = 0;
  for (int step = 0; step < 40; ++step) plain -= 0.25f * (plain - 3);
  EXPECT_FLOAT_EQ(run(trial).values[0][0], plain);
}

// Each worker has a quadratic loss with its own optimum. The joint optimum is the mean of these.
TEST(AveragePushSum, Workers_converge_to_the_joint_optimum) {
  Trial trial = push_trial(5, 8, "");
  trial.floats = 1;
  trial.steps = 2000;
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    x[0] -= 1 / (10 + 0.05f * static_cast<float>(step)) * (x[0] - static_cast<float>(w.value));
  };
  EXPECT_NEAR(run(trial).means[0][0], 3.5, 0.05);
}

// Worker w pulls element w towards 8 and all other elements towards 0. Element w of the mean thus
// converges to the weight of that worker's data, which should be 1. Returns the largest deviation
// from 1.
double largest_weight_error(uint64_t seed, bool steps_by_mass) {
  constexpr uint32_t kSlow = 3;
  Trial trial = push_trial(seed, 8, "");
  trial.floats = trial.nodes;
  trial.steps = 4000;  // the slow worker ends some steps later, when they no longer matter
  trial.step_duration = [inner = trial.step_duration](WorkerId w, uint32_t step) {
    return Duration{inner(w, step).ns * (w.value == kSlow ? 6 : 1)};
  };
  std::vector<double> masses(trial.nodes, 1);
  trial.after_event = [&](const Strategies& strategies) {
    for (uint32_t w = 0; w < masses.size(); ++w) masses[w] = strategies[w]->masses(WorkerId{w})[0];
  };
  if (steps_by_mass) trial.options.sabotage = Sabotage::divides_by_small_mass;
  trial.apply_step = [&](WorkerId w, uint32_t step, std::span<float> x) {
    const double rate = 2 / (40.0 + step);
    const double times = steps_by_mass ? std::min(1.0, masses[w.value]) : 1;
    for (size_t i = 0; i < x.size(); ++i) {
      x[i] -= static_cast<float>(times * rate * (x[i] - (i == w.value ? 8.0 : 0.0)));
    }
  };
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished);
  double most = 0;
  for (const float weight : result.means.back())
    most = test::larger_error(most, std::abs(weight - 1.0));
  return most;
}

// The negative control scales each step by the mass. That also prevents divergence, but gives less
// weight to workers with little mass.
TEST(AveragePushSum, The_data_of_all_workers_have_equal_weight_even_if_one_worker_is_slow) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    EXPECT_LT(largest_weight_error(seed, false), 0.02) << seed;
    EXPECT_GT(largest_weight_error(seed, true), 0.08) << seed;
  }
}

// Returns the largest distance from the optimum that any worker has after a step. All start at
// distance 1. A single worker converges for learning rates below 2.
double largest_distance_from_optimum(uint64_t seed, float rate, Sabotage sabotage) {
  Trial trial = push_trial(seed, 4 + static_cast<uint32_t>(seed % 5), "");
  trial.options.sabotage = sabotage;
  trial.floats = 1;
  trial.passes = 3;
  trial.steps_of = [seed](WorkerId w) {
    return 50 + static_cast<uint32_t>(mix(seed, w.value) % 9);
  };
  trial.network.latency = microseconds(300);
  trial.network.jitter = milliseconds(2);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    const uint64_t draw = mix(seed, w.value, step);
    return microseconds(static_cast<int64_t>((500 + draw % 1000) * (draw % 11 == 0 ? 20 : 1)));
  };
  double furthest = 0;
  trial.apply_step = [&](WorkerId, uint32_t, std::span<float> x) {
    x[0] -= rate * (x[0] - 1);
    const double distance = std::abs(x[0] - 1.0);
    furthest = test::larger_error(furthest, distance);
  };
  // The negative control may overflow, and a value that is not finite stops its node.
  EXPECT_TRUE(run(trial).outcome.finished || (sabotage != Sabotage::none && furthest > 1e30));
  return furthest;
}

TEST(AveragePushSum, A_worker_with_little_mass_does_not_diverge) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    for (const float rate : {0.3f, 1.0f, 1.5f, 1.8f}) {
      EXPECT_LT(largest_distance_from_optimum(seed, rate, Sabotage::none), 1)
          << seed << " " << rate;
    }
    EXPECT_GT(largest_distance_from_optimum(seed, 1.5f, Sabotage::divides_by_small_mass), 1e3)
        << seed;
  }
}

TEST(AveragePushSum, A_checkpoint_keeps_the_mass_of_every_chunk) {
  Trial trial = push_trial(3, 5, "");
  trial.options.chunking = {.values = 1, .window = 1};
  trial.steps = 3;
  set_random_initial_values(trial);
  const Result saved = run(trial);
  trial.resumes_from = saved.checkpoints;
  trial.steps = 0;
  EXPECT_EQ(run(trial).values, saved.values);
  trial.resumes_state = false;
  EXPECT_NE(run(trial).values, saved.values);
}

TEST(AveragePushSum, The_same_seed_gives_the_same_bits) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Trial trial = push_trial_with_faults(seed);
    set_random_initial_values(trial);
    trial.alter_messages = {};
    const Result one = run(trial), two = run(trial);
    EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
    EXPECT_EQ(one.values, two.values);
  }
}

}  // namespace
}  // namespace hemiola::averaging
