// Simulated jobs under push-sum. The total mass is conserved, every replica converges to the mean,
// and no worker's mass vanishes.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/graphs/topology.h"
#include "hemiola/average/schemes/pushsum.h"
#include "tests/averaging/average_troubles.h"

namespace hemiola::averaging {
namespace {

using Sabotage = AverageSabotage;
using Strategies = std::vector<const Strategy*>;

const PushSum& at(const Strategies& strategies, uint32_t node) {
  return dynamic_cast<const PushSum&>(*strategies[node]);
}

// Measured after every event.
struct Watch {
  double least_mass = 1;
  double mass_drift = 0;  // sum over all workers and messages in flight, minus 1 for each worker
  StalenessHistogram lateness;
};

void watch(Trial& trial, Watch& watched) {
  trial.after_event = [&watched, nodes = trial.nodes,
                       per = trial.workers_per_node](const Strategies& strategies) {
    std::vector<double> sums(strategies[0]->masses(WorkerId{0}).size());  // by chunk
    watched.lateness = {};
    for (uint32_t n = 0; n < nodes; ++n) {
      const PushSum& push_sum = at(strategies, n);
      watched.lateness += push_sum.lateness();
      for (uint32_t w = n * per; w < (n + 1) * per; ++w) {
        const auto masses = push_sum.masses(WorkerId{w});
        watched.least_mass = std::min(watched.least_mass, std::ranges::min(masses));
        for (size_t chunk = 0; chunk < sums.size(); ++chunk) sums[chunk] += masses[chunk];
      }
      for (const PushSum::Pushed& p : push_sum.open()) {
        if (!at(strategies, p.to.value / per).has(p)) sums[p.chunk] += p.mass;
      }
    }
    for (const double sum : sums) {
      watched.mass_drift = std::max(watched.mass_drift, std::abs(sum - nodes * per));
    }
  };
}

// The least mass of a worker. It receives nothing for as long as the rule allows, and then only
// from workers like itself.
double dry(const Trial& trial) {
  const Topology topology =
      parse_topology(trial.options.topology.empty() ? "one-peer" : trial.options.topology);
  size_t most = 0;
  for (const auto& out : graph_of(topology, trial.workers(), 0, trial.seed).out) {
    most = std::max(most, out.size());
  }
  return std::pow(1.0 + static_cast<double>(most), -2.0 * (trial.options.rule.late + 3.0));
}

Trial push_trial(uint64_t seed, uint32_t nodes, const std::string& topology) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average("pushsum");
  trial.options.topology = topology;
  trial.nodes = nodes;
  trial.floats = 5;
  trial.network.jitter = microseconds(200);
  trial.time = [seed](WorkerId w, uint32_t step) {
    return microseconds(200 + static_cast<int64_t>(mix(seed, w.value, step) % 2000));
  };
  return trial;
}

Trial troubled_push_trial(uint64_t seed) {
  Random random(seed);
  const char* topologies[] = {"", "exponential", "ring", "star", "tree", "torus", "expander(3)"};
  Trial trial = push_trial(seed, 1 + static_cast<uint32_t>(random.below(7)),
                           topologies[random.below(std::size(topologies))]);
  trial.has_tiny_chunks = seed % 12 == 0;  // the watch makes these runs expensive
  trial.options.rule.late = static_cast<uint32_t>(random.below(5));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.passes = 1 + static_cast<uint32_t>(random.below(3));
  trial.network.latency = microseconds(20 + static_cast<int64_t>(random.below(3000)));
  trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 40); };
  if (random.chance(0.5)) trial.meddle = doubling(seed);
  if (random.chance(0.5) && trial.nodes > 1) {
    trial.passes = 1;
    trial.steps_of = [seed](WorkerId w) {
      return 60 + static_cast<uint32_t>(mix(seed, w.value) % 40);
    };
    drop_links(trial, random);
  }
  return trial;
}

TEST(AveragePushSum, No_mass_is_lost_or_made_whatever_is_late_lost_doubled_or_idle) {
  std::map<std::string, uint64_t> reasons;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Trial trial = troubled_push_trial(seed);
    Watch watched;
    watch(trial, watched);
    Result result;
    ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << "seed " << seed << " " << result.outcome.stuck_reason;
    ASSERT_LT(watched.mass_drift, 1e-9) << seed;
    ASSERT_GE(watched.least_mass, dry(trial)) << seed << " " << trial.options.topology;
    ASSERT_LE(watched.lateness.max(), trial.options.rule.late) << seed;
    for (const auto& [reason, times] : result.reasons) reasons[reason] += times;
  }
  EXPECT_EQ(reasons.size(), 2u);
  for (const auto& [reason, times] : reasons) EXPECT_GT(times, 5000u) << reason;
}

TEST(AveragePushSum, A_share_behind_one_that_was_lost_is_taken_when_both_come_again) {
  TwoByHand job("pushsum");
  const auto lost = job.step(0, 8), second = job.step(0, 4);
  EXPECT_TRUE(job.deliver(second[0]).empty());
  EXPECT_EQ(job.value(1), 0);
  const auto again = job.up_again(0);
  ASSERT_EQ(again.size(), 2u);
  for (int twice = 0; twice < 2; ++twice) {
    for (const auto& send : again) {
      for (const auto& ack : job.deliver(send)) job.deliver(ack);
    }
  }
  EXPECT_EQ(job.value(0) + job.value(1), 12);
  EXPECT_EQ(job.value(1), 8);
  EXPECT_EQ(job.strategy(0).masses(WorkerId{0})[0], 0.25);
  EXPECT_EQ(job.strategy(1).masses(WorkerId{1})[0], 1.75);
  EXPECT_TRUE(job.up_again(0).empty());
}

// However much longer the others work, and whichever of them do.
TEST(AveragePushSum, Idle_workers_let_nobody_run_dry_or_wait_for_ever) {
  for (const char* topology : {"", "exponential", "ring", "star", "complete"}) {
    for (const uint32_t nodes : {2u, 3u, 5u, 8u}) {
      for (const uint32_t long_ones : {1u, 2u, 7u}) {
        Trial trial = push_trial(nodes * 10 + long_ones, nodes, topology);
        trial.options.rule.late = long_ones % 3;
        trial.passes = 2;
        trial.has_tiny_chunks = nodes == 3 && long_ones == 2;
        trial.steps_of = [=](WorkerId w) {
          return mix(w.value, nodes) % nodes < long_ones ? 300 : w.value % 3;
        };
        Watch watched;
        watch(trial, watched);
        Result result;
        ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
            << topology << " " << nodes << " " << result.outcome.stuck_reason;
        EXPECT_GE(watched.least_mass, dry(trial)) << topology << " " << nodes;
        EXPECT_LT(watched.mass_drift, 1e-9);
      }
    }
  }
}

TEST(AveragePushSum, Without_gradients_all_come_to_the_mean_of_the_starts) {
  for (const char* topology : {"", "exponential", "ring", "star", "random(3)", "complete"}) {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
      Trial trial = push_trial(seed, 4 + static_cast<uint32_t>(seed % 5), topology);
      trial.options.rule.late = static_cast<uint32_t>(seed % 5);
      trial.steps = 300;
      trial.has_tiny_chunks = seed > 8;
      EXPECT_LT(consensus_of(trial).error, 1e-3) << topology << " " << seed;
    }
  }
}

// With both defects all workers agree, but on something wrong: a test of the spread would pass.
TEST(AveragePushSum, Mass_that_is_lost_or_forgotten_is_seen_by_the_mean_and_not_by_the_spread) {
  for (const auto sabotage : {Sabotage::restarted_mass, Sabotage::lost_shares}) {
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

TEST(AveragePushSum, Powers_of_two_on_the_one_peer_graph_have_the_exact_mean_after_as_many_steps) {
  for (const uint32_t power : {1u, 2u, 3u, 4u}) {
    Trial trial = push_trial(power, 1u << power, "one-peer");
    trial.options.rule.late = 0;
    trial.steps = power;
    // In lockstep: the messages of a step arrive when all workers have sent theirs.
    trial.start_spread = {};
    trial.network.latency = milliseconds(1);
    trial.time = [](WorkerId, uint32_t) { return milliseconds(5); };
    const auto wanted = mean_of(scattered_starts(trial));
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished);
    EXPECT_EQ(result.furthest_from(wanted), 0) << power;
  }
}

// The bound holds, and it is reached: faster workers do wait.
TEST(AveragePushSum, A_message_is_as_many_steps_behind_as_the_rule_says_and_no_more) {
  for (const uint32_t late : {0u, 1u, 4u, 9u}) {
    Trial trial = push_trial(late, 8, "");
    trial.options.rule.late = late;
    trial.steps = 200;
    trial.time = [](WorkerId w, uint32_t step) {
      return microseconds(static_cast<int64_t>(w.value == 3 && step % 50 < 10 ? 20'000 : 500));
    };
    Watch watched;
    watch(trial, watched);
    uint32_t widest = 0;
    const auto inner = trial.after_event;
    trial.after_event = [&](const Strategies& strategies) {
      inner(strategies);
      uint32_t most = 0, least = UINT32_MAX;
      for (uint32_t w = 0; w < 8; ++w) {
        most = std::max(most, at(strategies, w).steps(WorkerId{w}));
        least = std::min(least, at(strategies, w).steps(WorkerId{w}));
      }
      widest = std::max(widest, most - least);
    };
    const Result result = run(trial);
    EXPECT_EQ(watched.lateness.max(), late);
    EXPECT_GE(watched.least_mass, dry(trial));
    // Each of a worker's three edges is used every third step.
    EXPECT_LE(widest, 3 * (late + 3));
    EXPECT_GE(widest, late);
    EXPECT_GT(result.reasons.at("a missing message arrived"), 4u);
  }
}

TEST(AveragePushSum, A_worker_sends_its_values_to_each_out_neighbour_once_in_a_step) {
  for (const auto& [topology, edges] : {std::pair{"one-peer", 8}, {"exponential", 24}}) {
    Trial trial = push_trial(2, 8, topology);
    trial.floats = 10'000;
    trial.steps = 40;
    // Equal speeds, since idle workers would push a few more times.
    trial.time = [](WorkerId, uint32_t) { return milliseconds(5); };
    const Result result = run(trial);
    const double of_the_mean = 2 * 7;
    const double wanted = (40.0 * edges + of_the_mean) * trial.floats * sizeof(float);
    EXPECT_NEAR(static_cast<double>(result.bytes_sent), wanted, 0.01 * wanted) << topology;
  }
}

TEST(AveragePushSum, One_worker_alone_does_plain_descent) {
  Trial trial = push_trial(1, 1, "");
  trial.floats = 1;
  trial.steps = 40;
  trial.change = [&](WorkerId, uint32_t, std::span<float> x) { x[0] -= 0.25f * (x[0] - 3); };
  float plain = 0;
  for (int step = 0; step < 40; ++step) plain -= 0.25f * (plain - 3);
  EXPECT_FLOAT_EQ(run(trial).values[0][0], plain);
}

// Quadratics with different optima: all get near the mean of the optima.
TEST(AveragePushSum, Workers_find_the_optimum_of_all_of_them) {
  Trial trial = push_trial(5, 8, "");
  trial.floats = 1;
  trial.steps = 2000;
  trial.change = [](WorkerId w, uint32_t step, std::span<float> x) {
    x[0] -= 1 / (10 + 0.05f * static_cast<float>(step)) * (x[0] - static_cast<float>(w.value));
  };
  EXPECT_NEAR(run(trial).means[0][0], 3.5, 0.05);
}

// Worker w pulls number w towards 8 and all others towards 0, so number w of the mean becomes what
// the data of worker w weigh. Returns the largest difference from 1.
double most_uneven_weight(uint64_t seed, bool steps_by_mass) {
  constexpr uint32_t kSlow = 3;
  Trial trial = push_trial(seed, 8, "");
  trial.floats = trial.nodes;
  trial.steps = 4000;  // the slow worker ends some steps later, when they no longer matter
  trial.time = [inner = trial.time](WorkerId w, uint32_t step) {
    return Duration{inner(w, step).ns * (w.value == kSlow ? 6 : 1)};
  };
  std::vector<double> masses(trial.nodes, 1);
  trial.after_event = [&](const Strategies& strategies) {
    for (uint32_t w = 0; w < masses.size(); ++w) masses[w] = strategies[w]->masses(WorkerId{w})[0];
  };
  if (steps_by_mass) trial.options.sabotage = Sabotage::bare_quotient;
  trial.change = [&](WorkerId w, uint32_t step, std::span<float> x) {
    const double rate = 2 / (40.0 + step);
    const double times = steps_by_mass ? std::min(1.0, masses[w.value]) : 1;
    for (size_t i = 0; i < x.size(); ++i) {
      x[i] -= static_cast<float>(times * rate * (x[i] - (i == w.value ? 8.0 : 0.0)));
    }
  };
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished);
  double most = 0;
  for (const float weight : result.means.back()) most = std::max(most, std::abs(weight - 1.0));
  return most;
}

// The control is a rule that bounds steps too, but gives workers with little mass less weight.
TEST(AveragePushSum, All_data_weigh_the_same_when_one_worker_is_slow) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    EXPECT_LT(most_uneven_weight(seed, false), 0.02) << seed;
    EXPECT_GT(most_uneven_weight(seed, true), 0.08) << seed;
  }
}

// How far from the optimum any worker ever was. All start 1 from it. One worker alone gets there
// with rates below 2.
double furthest_in_descent(uint64_t seed, float rate, Sabotage sabotage) {
  Trial trial = push_trial(seed, 4 + static_cast<uint32_t>(seed % 5), "");
  trial.options.sabotage = sabotage;
  trial.floats = 1;
  trial.passes = 3;
  trial.steps_of = [seed](WorkerId w) {
    return 50 + static_cast<uint32_t>(mix(seed, w.value) % 9);
  };
  trial.network.latency = microseconds(300);
  trial.network.jitter = milliseconds(2);
  trial.time = [seed](WorkerId w, uint32_t step) {
    const uint64_t draw = mix(seed, w.value, step);
    return microseconds(static_cast<int64_t>((500 + draw % 1000) * (draw % 11 == 0 ? 20 : 1)));
  };
  double furthest = 0;
  trial.change = [&](WorkerId, uint32_t, std::span<float> x) {
    x[0] -= rate * (x[0] - 1);
    const double off = std::abs(x[0] - 1.0);
    furthest = std::isfinite(off) ? std::max(furthest, off) : INFINITY;
  };
  // The control may overflow, and a value that is not finite stops its node.
  EXPECT_TRUE(run(trial).outcome.finished || (sabotage != Sabotage::none && furthest > 1e30));
  return furthest;
}

TEST(AveragePushSum, A_worker_with_little_mass_does_not_diverge) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    for (const float rate : {0.3f, 1.0f, 1.5f, 1.8f}) {
      EXPECT_LT(furthest_in_descent(seed, rate, Sabotage::none), 1) << seed << " " << rate;
    }
    EXPECT_GT(furthest_in_descent(seed, 1.5f, Sabotage::bare_quotient), 1e3) << seed;
  }
}

TEST(AveragePushSum, A_checkpoint_keeps_the_mass_of_every_chunk) {
  Trial trial = push_trial(3, 5, "");
  trial.options.chunking = {.values = 1, .window = 1};
  trial.steps = 3;
  scattered_starts(trial);
  const Result saved = run(trial);
  trial.resumes_from = saved.checkpoints;
  trial.steps = 0;
  EXPECT_EQ(run(trial).values, saved.values);
  trial.resumes_state = false;
  EXPECT_NE(run(trial).values, saved.values);
}

TEST(AveragePushSum, The_same_seed_gives_the_same_bits) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Trial trial = troubled_push_trial(seed);
    scattered_starts(trial);
    trial.meddle = {};
    const Result one = run(trial), two = run(trial);
    EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
    EXPECT_EQ(one.values, two.values);
  }
}

}  // namespace
}  // namespace hemiola::averaging
