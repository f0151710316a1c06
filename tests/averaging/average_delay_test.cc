// Delay-aware steps. One of eight workers is ten times slower than the others. The learning rate is
// so high that training diverges unless each step is weighted by its delay.
#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <vector>

#include "tests/averaging/average_world.h"
#include "tests/support/largest_error.h"

namespace hemiola::averaging {
namespace {

constexpr uint32_t kWorkers = 8, kSlow = 3;

Trial slow_trial(const std::string& rule, const std::string& delay, uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average(rule);
  trial.options.delay = parse_delay(delay);
  trial.nodes = kWorkers;
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    const auto normal_us = 900 + static_cast<int64_t>(mix(seed, w.value, step) % 200);
    return microseconds(w.value == kSlow ? 10 * normal_us : normal_us);
  };
  trial.steps_of = [](WorkerId w) { return w.value == kSlow ? 60u : 600u; };
  return trial;
}

// Worker w's loss is curvature_of(w) / 2 * |x - 1|^2. All losses have the same optimum, so the
// workers do not pull each other away from it.
double curvature_of(WorkerId w) { return w.value == kSlow ? 1.5 : 0.1; }

double error_on_a_quadratic(Trial trial) {
  trial.floats = 4;
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    for (size_t i = 0; i < x.size(); ++i) {
      if (step == 0) x[i] += static_cast<float>(i) + 3;
      x[i] -= static_cast<float>(curvature_of(w)) * (x[i] - 1);
    }
  };
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  double worst = 0;
  for (const float v : result.means.back()) {
    worst = test::larger_error(worst, std::abs(v - 1.0));
  }
  return worst;
}

// One worker's data for logistic regression. The label of a point is the probability that the model
// optimum() gives it. The losses of all workers therefore have that same optimum, from which errors
// are measured.
class Points {
 public:
  static constexpr size_t kCount = 100, kSize = 6;

  Points(uint64_t seed, double size) {
    Random random(seed);
    for (size_t p = 0; p < kCount; ++p) {
      for (double& v : x_.emplace_back()) v = random.uniform(-size, size);
    }
  }
  static double optimum(size_t i) { return i % 2 ? 0.3 : -0.2; }

  void step(double rate, std::span<float> w) const {
    std::array<double, kSize> gradient{};
    for (const auto& x : x_) {
      double margin = 0, wanted = 0;
      for (size_t i = 0; i < kSize; ++i) {
        margin += x[i] * w[i];
        wanted += x[i] * optimum(i);
      }
      const double residual = 1 / (1 + std::exp(-margin)) - 1 / (1 + std::exp(-wanted));
      for (size_t i = 0; i < kSize; ++i) gradient[i] += residual * x[i] / kCount;
    }
    for (size_t i = 0; i < kSize; ++i) w[i] -= static_cast<float>(rate * gradient[i]);
  }

 private:
  std::vector<std::array<double, kSize>> x_;
};

double error_of_logistic_regression(Trial trial, double rate) {
  std::vector<Points> points;
  for (uint32_t w = 0; w < kWorkers; ++w) {
    points.emplace_back(mix(trial.seed, w), w == kSlow ? 6.0 : 1.0);
  }
  trial.floats = Points::kSize;
  trial.apply_step = [&](WorkerId w, uint32_t, std::span<float> x) {
    points[w.value].step(rate, x);
  };
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  double error = 0;
  for (size_t i = 0; i < Points::kSize; ++i) {
    error = test::larger_error(error, std::abs(result.means.back()[i] - Points::optimum(i)));
  }
  return error;
}

TEST(AverageDelay, On_a_quadratic_full_steps_diverge_and_delay_weighted_steps_converge) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    EXPECT_GT(error_on_a_quadratic(slow_trial("gossip", "fixed", seed)), 1e3) << seed;
    EXPECT_LT(error_on_a_quadratic(slow_trial("gossip", "adaptive", seed)), 1e-5) << seed;
    EXPECT_LT(error_on_a_quadratic(slow_trial("gossip", "drop(6)", seed)), 1e-5) << seed;
  }
}

TEST(AverageDelay, On_logistic_regression_full_steps_stall_and_delay_weighted_steps_converge) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    const auto error = [&](const char* delay, double rate) {
      return error_of_logistic_regression(slow_trial("gossip", delay, seed), rate);
    };
    EXPECT_LT(error("fixed", 0.25), 1e-4) << seed;
    EXPECT_GT(error("fixed", 1), 1e-2) << seed;
    EXPECT_LT(error("adaptive", 1), 1e-4) << seed;
    EXPECT_LT(error("drop(6)", 1), 1e-4) << seed;
  }
}

TEST(AverageDelay, The_reported_delay_of_a_step_counts_the_changes_that_it_has_missed) {
  for (const char* rule : {"gossip", "groups(2)"}) {
    Trial trial = slow_trial(rule, "fixed", 1);
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
    const double fast = result.delays[0].quantile(0.5), slow = result.delays[kSlow].quantile(0.5);
    EXPECT_LE(fast, 3) << rule;
    if (std::string(rule) != "groups(2)") {
      EXPECT_GE(slow, 7) << rule;
      EXPECT_EQ(result.delays[kSlow].count(), 60u);
    }
  }
  const Result result = run(slow_trial("consensus", "fixed", 1));
  for (const auto& delays : result.delays) EXPECT_EQ(delays.max(), 0u);
}

// The worker reads fresh values when the next pass begins.
TEST(AverageDelay, Exchanges_while_a_worker_is_idle_do_not_delay_its_next_step) {
  Trial trial;
  trial.options.rule = parse_average("groups(4, 4)");
  trial.passes = 2;
  trial.steps_of = [](WorkerId w) { return w.value == 0 ? 5u : 20u; };
  const Result result = run(trial);
  ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  for (const auto& delays : result.delays) EXPECT_EQ(delays.max(), 0u);
}

}  // namespace
}  // namespace hemiola::averaging
