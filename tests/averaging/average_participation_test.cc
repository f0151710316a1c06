// Checks the point to which replicas converge when some workers take part less often than others,
// and how much training gains from more workers.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "hemiola/average/schemes/neighbour_rounds.h"
#include "tests/averaging/average_world.h"

namespace hemiola::averaging {
namespace {

constexpr uint32_t kParticipants = 10;
constexpr uint32_t kSteps = 700;  // of worker 0

// Each worker descends towards its own optimum. That of worker 0 is far from the others, and its
// steps always take `slow` times as long.
struct ParticipationSetup {
  std::string rule;
  double slow = 6;
  bool correct = false;
  double max_correction = 32;
};

struct Outcome {
  // How far the mean of all replicas is from the joint optimum in the later part of the run, as a
  // fraction of the distance to worker 0's optimum. It is negative if worker 0 has too little
  // weight.
  double error = 0;
  double share = 0;  // share of the rounds in which worker 0 took part
};

double optimum(uint32_t worker, uint64_t seed) {
  Random random(mix(seed, worker));
  return worker == 0 ? 3 : random.normal();
}

Outcome run_with_slow_worker(const ParticipationSetup& setup, uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.nodes = kParticipants;
  trial.floats = 1;
  trial.options.rule = parse_average(setup.rule);
  trial.options.correct_participation = setup.correct;
  trial.options.max_correction = setup.max_correction;
  // Unless they wait for worker 0 anyway, the other workers get more steps, so that they do not run
  // out of work long before it does.
  const double step_factor = setup.rule == "consensus" ? 1 : std::min(setup.slow, 8.0);
  trial.steps_of = [&](WorkerId w) {
    return static_cast<uint32_t>(w.value == 0 ? kSteps : step_factor * kSteps);
  };
  trial.step_duration = [&](WorkerId w, uint32_t step) {
    Random random(mix(seed, w.value, step));
    const double ms = 1 - 0.2 * std::log(1 - random.uniform());
    return microseconds(static_cast<int64_t>(1000 * ms * (w.value == 0 ? setup.slow : 1)));
  };
  trial.apply_step = [&](WorkerId w, uint32_t, std::span<float> x) {
    x[0] -= 0.01f * (x[0] - static_cast<float>(optimum(w.value, seed)));
  };
  double sum = 0, count = 0;
  Outcome outcome;
  uint64_t seen = 0;
  trial.after_event = [&](const std::vector<const Strategy*>& nodes) {
    const auto at = [&](uint32_t w) { return static_cast<const NeighbourRounds*>(nodes[w]); };
    const auto& slow = at(0)->participation(WorkerId{0});
    const uint64_t rounds_of_worker_1 = at(1)->participation(WorkerId{1}).taken;
    if (rounds_of_worker_1 == seen || slow.taken < kSteps * 2 / 5 || slow.taken > kSteps * 9 / 10)
      return;
    seen = rounds_of_worker_1;
    for (uint32_t w = 0; w < kParticipants; ++w)
      sum += at(w)->values(WorkerId{w})[0] / kParticipants;
    ++count;
    outcome.share = static_cast<double>(slow.taken) / static_cast<double>(slow.taken + slow.missed);
  };
  EXPECT_TRUE(run(trial).outcome.finished);
  double joint_optimum = 0;
  for (uint32_t w = 0; w < kParticipants; ++w) joint_optimum += optimum(w, seed) / kParticipants;
  outcome.error = (sum / count - joint_optimum) / (3 - joint_optimum);
  return outcome;
}

// Runs three seeds, and returns the mean share and the error of the largest magnitude.
Outcome outcome_over_seeds(const ParticipationSetup& setup) {
  Outcome mean;
  double worst = 0;
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const Outcome one = run_with_slow_worker(setup, seed);
    mean.share += one.share / 3;
    if (std::abs(one.error) > worst) worst = std::abs(one.error), mean.error = one.error;
  }
  printf(
      "%s, worker 0 %.0f times as slow, %s: takes part in %.0f %% of the rounds, error %.2f %%\n",
      setup.rule.c_str(), setup.slow, setup.correct ? "corrected" : "not corrected",
      100 * mean.share, 100 * mean.error);
  return mean;
}

TEST(AverageParticipation, Under_consensus_a_slow_worker_does_not_bias_the_optimum) {
  EXPECT_LT(std::abs(outcome_over_seeds({"consensus", 6}).error), 0.01);
}

TEST(AverageParticipation, A_slow_worker_has_less_weight_unless_participation_is_corrected) {
  for (const char* rule : {"backup_workers"}) {
    const Outcome equal = outcome_over_seeds({rule, 1});
    const Outcome plain = outcome_over_seeds({rule, 6});
    const Outcome corrected = outcome_over_seeds({rule, 6, true});
    EXPECT_LT(std::abs(equal.error), 0.02) << rule;
    EXPECT_LT(plain.error, -0.03) << rule;
    EXPECT_LT(plain.share, 0.5) << rule;
    EXPECT_LT(std::abs(corrected.error), 0.01) << rule;
  }
}

TEST(AverageParticipation, A_capped_correction_removes_only_part_of_the_bias) {
  const Outcome plain = outcome_over_seeds({"backup_workers", 12});
  const Outcome bounded = outcome_over_seeds({"backup_workers", 12, true, 2});
  EXPECT_LT(std::abs(bounded.error), 0.8 * std::abs(plain.error));
  EXPECT_GT(std::abs(bounded.error), 0.01);
}

// With noise only, the mean of n replicas has an nth of the variance of one.
double variance_of_mean(const std::string& rule, uint32_t n) {
  Trial trial;
  trial.seed = n;
  trial.nodes = n;
  trial.floats = 4000;
  trial.steps = 150;
  trial.options.rule = parse_average(rule);
  trial.step_duration = [n](WorkerId w, uint32_t step) {
    return microseconds(1000 + static_cast<int64_t>(mix(n, w.value, step) % 1000));
  };
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    Random random(mix(w.value, step, 77));
    for (float& v : x) v -= 0.05f * (v + static_cast<float>(random.normal()));
  };
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished);
  double sum = 0;
  for (const float v : result.means.back()) sum += double{v} * v;
  return sum / trial.floats;
}

TEST(AverageParticipation, The_variance_of_the_mean_falls_with_the_number_of_workers) {
  for (const char* rule : {"consensus", "backup_workers"}) {
    const double alone = variance_of_mean(rule, 1);
    for (const uint32_t n : {2u, 4u, 8u, 16u}) {
      const double ratio = alone / (n * variance_of_mean(rule, n));
      printf("%s, %u workers: 1 / %.2f of the variance\n", rule, n, n * ratio);
      EXPECT_NEAR(ratio, 1, 0.15) << rule << " " << n;
    }
  }
}

}  // namespace
}  // namespace hemiola::averaging
