// Simulated jobs under allreduce, local(H) and outer(H).
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/sim/faults.h"
#include "hemiola/sim/random_faults_for_test.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {
namespace {

Trial mean_trial(const std::string& rule, uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.has_tiny_chunks = one_seed_in_five(seed);
  trial.options.rule = parse_average(rule);
  Random random(seed);
  trial.nodes = 1 + static_cast<uint32_t>(random.below(5));
  trial.workers_per_node = 1 + static_cast<uint32_t>(random.below(3));
  trial.floats = 1 + static_cast<uint32_t>(random.below(2) ? random.below(64) : 9000);
  trial.network.jitter = microseconds(200);
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(100 + static_cast<int64_t>(mix(seed, w.value, step) % 5000));
  };
  return trial;
}

TEST(AverageMean, All_replicas_become_the_mean_of_the_initial_values) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Trial trial = mean_trial(seed % 2 ? "allreduce" : "local(3)", seed);
    trial.steps = 7;
    const auto expected = mean_of(set_random_initial_values(trial));
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    EXPECT_LT(result.max_distance_from(expected), 1e-4) << seed;
    for (const auto& v : result.values) EXPECT_EQ(v, result.values[0]) << seed;
  }
}

// A worker with less work becomes idle, and must not block the rounds of the others.
TEST(AverageMean, Workers_with_unequal_work_finish_every_pass) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    Trial trial = mean_trial(seed % 3 == 0   ? "allreduce"
                             : seed % 3 == 1 ? "local(4)"
                                             : "outer(2)",
                             seed);
    trial.options.outer_rate = 1;
    trial.options.outer_momentum = 0;
    trial.passes = 3;
    trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 9); };
    const auto starts = set_random_initial_values(trial);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    ASSERT_EQ(result.means.size(), 3u);
    std::vector<std::vector<float>> of_working;
    for (WorkerId w{0}; w.value < trial.workers(); ++w.value) {
      if (trial.steps_of(w) > 0) of_working.push_back(starts[w.value]);
    }
    if (of_working.empty()) of_working.emplace_back(trial.floats);
    EXPECT_LT(result.max_distance_from(mean_of(of_working)), 1e-4) << seed;
    for (const auto& v : result.values) EXPECT_EQ(v, result.values[0]) << seed;
  }
}

// Each node joins a round when its current step ends. Its changes are weighted by the amount of
// work that it has done.
TEST(AverageMean, Under_merge_nobody_waits_for_a_slow_worker) {
  Trial trial = mean_trial("merge", 7);
  trial.nodes = 4;
  trial.workers_per_node = 1;
  trial.options.merge_after = 10;
  trial.step_duration = [](WorkerId w, uint32_t) { return milliseconds(w.value == 2 ? 8 : 1); };
  trial.steps_of = [](WorkerId w) { return w.value == 2 ? 12 : 100; };
  trial.apply_step = [](WorkerId, uint32_t, std::span<float> x) {
    for (float& v : x) v += 1;
  };
  const Result result = run(trial);
  ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  EXPECT_LT(result.step_ends[0].back(), Instant{} + milliseconds(180));
  // A plain mean over replicas that have done 10, 10, 10 and 1 or 2 steps would reach less than 80.
  EXPECT_GT(result.means[0][0], 90);
  EXPECT_LE(result.means[0][0], 100);
}

TEST(AverageMean, If_idle_workers_count_the_steps_of_the_last_worker_get_no_extra_weight) {
  Trial trial = mean_trial("allreduce", 7);
  trial.nodes = 4;
  trial.workers_per_node = trial.passes = 1;
  trial.options.idle_workers_count = true;
  trial.steps_of = [](WorkerId w) { return w.value == 2 ? 10 : 2; };
  trial.apply_step = [](WorkerId, uint32_t, std::span<float> x) { x[0] += 1; };
  EXPECT_EQ(run(trial).means[0][0], (10 + 3 * 2) / 4);
}

// An idle worker learns of the last round from several nodes, whose messages may arrive in any
// order.
TEST(AverageMean, The_result_does_not_depend_on_the_order_in_which_messages_arrive) {
  for (uint64_t seed = 1; seed <= 120; ++seed) {
    Trial trial = mean_trial(seed % 2 ? "allreduce" : "local(2)", seed);
    trial.nodes = 3 + static_cast<uint32_t>(seed % 3);
    trial.passes = 4;
    trial.network.jitter = milliseconds(8);
    trial.steps_of = [](WorkerId w) { return 3 + w.value % 3; };
    trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
      for (float& v : x) v += static_cast<float>(1 + (w.value + step) % 7) / 8 - v / 16;
    };
    Trial other = trial;
    other.step_duration = [](WorkerId w, uint32_t) { return microseconds(5000 - 100 * w.value); };
    const Result result = run(trial), in_other_order = run(other);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    EXPECT_EQ(result.means, in_other_order.means) << seed;
    EXPECT_EQ(result.values, in_other_order.values) << seed;
  }
}

// Links are lost at any time, also during the exact mean at the end of a pass.
TEST(AverageMean, Network_faults_and_frozen_nodes_lose_no_updates) {
  for (uint64_t seed = 1; seed <= 120; ++seed) {
    const char* const rules[] = {"allreduce", "local(3)", "gossip"};
    const std::string rule = rules[seed % 3];
    Trial trial = mean_trial(rule, seed);
    if (trial.nodes == 1) continue;
    trial.options.codec = rule != "gossip" && seed % 2 ? "quantise(8)" : "none";
    trial.passes = 3;
    trial.steps = 6;
    trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
      for (float& v : x) v += static_cast<float>(1 + (w.value + step) % 7);
    };
    Trial fault_free = trial;
    sim::RandomFaultOptions options;
    options.nodes = trial.nodes;
    options.horizon = milliseconds(80);
    options.longest = milliseconds(6);
    options.faults_per_node = 12;
    trial.faults = sim::random_faults(seed, options);
    const Result result = run(trial), undisturbed = run(fault_free);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    ASSERT_EQ(result.means.size(), 3u);
    if (rule == "gossip") {
      double sum = 0;
      for (uint32_t w = 0; w < trial.workers(); ++w) {
        for (uint32_t step = 0; step < 18; ++step) sum += 1 + (w + step) % 7;
      }
      for (const float v : result.means[2]) EXPECT_NEAR(v, sum / trial.workers(), 1e-2) << seed;
    } else {
      EXPECT_EQ(result.means, undisturbed.means) << seed;
    }
  }
}

// Every step adds -rate * gradient of a quadratic. With one step between two means, this is plain
// gradient descent with the mean gradient, up to the rounding of sums.
TEST(AverageMean, Allreduce_is_descent_along_the_mean_gradient) {
  Trial trial = mean_trial("allreduce", 5);
  trial.nodes = 3;
  trial.workers_per_node = 2;
  trial.floats = 4;
  trial.steps = 50;
  const auto target = [](uint32_t w, size_t i) { return static_cast<float>(w * 2.0 + i); };
  trial.apply_step = [&](WorkerId w, uint32_t, std::span<float> x) {
    for (size_t i = 0; i < x.size(); ++i) x[i] -= 0.1f * (x[i] - target(w.value, i));
  };
  const Result result = run(trial);
  std::vector<double> x(4);
  for (int step = 0; step < 50; ++step) {
    for (size_t i = 0; i < 4; ++i) {
      double gradient = 0;
      for (uint32_t w = 0; w < 6; ++w) gradient += (x[i] - target(w, i)) / 6;
      x[i] -= 0.1 * gradient;
    }
  }
  EXPECT_LT(result.max_distance_from(x), 1e-5);
}

TEST(AverageMean, Outer_with_rate_one_and_no_momentum_equals_local_sgd) {
  for (const char* rule : {"local(5)", "outer(5)"}) {
    Trial trial = mean_trial(rule, 11);
    trial.options.outer_rate = 1;
    trial.options.outer_momentum = 0;
    trial.floats = 3;
    trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
      for (float& v : x) v -= 0.2f * (v - static_cast<float>(w.value));
    };
    static std::vector<float> first;
    const Result result = run(trial);
    if (first.empty()) first = result.values[0];
    for (size_t i = 0; i < 3; ++i) EXPECT_NEAR(result.values[0][i], first[i], 1e-5);
  }
}

TEST(AverageMean, The_same_seed_gives_the_same_bits) {
  Trial trial = mean_trial("local(2)", 3);
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    for (float& v : x) v += 0.1f * static_cast<float>(mix(w.value, step) % 100);
  };
  const Result one = run(trial), two = run(trial);
  EXPECT_EQ(one.outcome.trace_hash, two.outcome.trace_hash);
  EXPECT_EQ(one.values, two.values);
}

// With any codec, all replicas are bitwise equal after each round. The errors of unbiased codecs,
// and of those with error feedback, do not accumulate, so the result is close to that without
// compression.
TEST(AverageMean, Replicas_that_were_averaged_through_a_codec_are_bitwise_equal) {
  for (const char* codec : {"bf16", "quantise(4)", "quantise(8)", "topk(0.1)", "sign"}) {
    for (const char* rule : {"allreduce", "local(3)"}) {
      Trial trial = mean_trial(rule, 17);
      trial.options.codec = codec;
      trial.nodes = 3;
      trial.floats = 5000;
      trial.has_tiny_chunks = rule == std::string("local(3)");
      trial.steps = 240;
      const auto target = [](uint32_t w, size_t i) {
        return static_cast<float>(mix(w, i) % 1000) * 1e-3f;
      };
      trial.apply_step = [&](WorkerId w, uint32_t, std::span<float> x) {
        for (size_t i = 0; i < x.size(); ++i) x[i] -= 0.05f * (x[i] - target(w.value, i));
      };
      const Result result = run(trial);
      ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
      double squared_error = 0, squared_norm = 0;
      for (const auto& v : result.values) ASSERT_EQ(v, result.values[0]) << codec;
      for (size_t i = 0; i < trial.floats; ++i) {
        double expected = 0;
        for (uint32_t w = 0; w < trial.workers(); ++w) expected += target(w, i) / trial.workers();
        squared_error += std::pow(result.values[0][i] - expected, 2);
        squared_norm += expected * expected;
      }
      EXPECT_LT(std::sqrt(squared_error / squared_norm), 0.1) << codec << " " << rule;
    }
  }
}

// In a round each node sends 2 (n - 1) / n of the vector.
TEST(AverageMean, A_round_sends_as_many_bytes_as_a_reduce_scatter_and_an_all_gather) {
  Trial trial = mean_trial("allreduce", 1);
  trial.nodes = 4;
  trial.workers_per_node = 1;
  trial.floats = 64'000;
  trial.has_tiny_chunks = false;
  trial.steps = 10;
  const Result result = run(trial);
  const double expected = 4 * (10 + 1) * 2 * 0.75 * 64'000 * sizeof(float);
  EXPECT_NEAR(static_cast<double>(result.bytes_sent), expected, 0.01 * expected);
}

}  // namespace
}  // namespace hemiola::averaging
