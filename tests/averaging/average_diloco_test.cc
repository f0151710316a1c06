// Simulated jobs under diloco(H), which check the invariants in average/schemes/diloco.h.
#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/average/schemes/diloco.h"
#include "hemiola/sim/faults.h"
#include "tests/averaging/average_troubles.h"
#include "tests/support/largest_error.h"

namespace hemiola::averaging {
namespace {

const char* const kDilocoCodecs[] = {"none",        "bf16",      "quantise(8)", "quantise(4)",
                                     "quantise(2)", "topk(0.1)", "sign"};

// Workers of equal speed, whose steps take much longer than the differences between their starts.
Trial diloco_trial(const char* rule, const char* codec) {
  Trial trial;
  trial.options.rule = parse_average(rule);
  trial.options.codec = codec;
  trial.options.outer_rate = 0.8;
  trial.options.outer_momentum = 0.5;
  trial.nodes = 3;
  trial.start_spread = microseconds(10);
  return trial;
}

// A step on a quadratic loss whose minimum depends on the worker.
template <class T>
void step_towards_own_minimum(WorkerId w, std::span<T> x) {
  for (size_t i = 0; i < x.size(); ++i)
    x[i] -= 0.1f * (x[i] - static_cast<T>(mix(w.value, i) % 10));
}

void use_quadratic_loss(Trial& trial) {
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
    step_towards_own_minimum(w, x);
  };
}

// Records the shared model after each round, and compares it between the nodes.
class SharedModels {
 public:
  explicit SharedModels(Trial& trial) : rounds_(trial.nodes) {
    trial.after_event = [this, seed = trial.seed](const std::vector<const Strategy*>& strategies) {
      for (size_t n = 0; n < strategies.size(); ++n) {
        const auto& diloco = static_cast<const Diloco&>(*strategies[n]);
        if (std::exchange(rounds_[n], diloco.rounds()) == diloco.rounds()) continue;
        const std::vector<float> model(diloco.shared_model().begin(), diloco.shared_model().end());
        EXPECT_EQ(by_round_.emplace(diloco.rounds(), model).first->second, model) << seed;
      }
    };
  }

  const std::vector<uint32_t>& rounds() const { return rounds_; }  // by node
  const std::vector<float>& last() const { return by_round_.rbegin()->second; }

 private:
  std::vector<uint32_t> rounds_;
  std::map<uint32_t, std::vector<float>> by_round_;
};

TEST(AverageDiloco, All_nodes_agree_on_the_shared_model_despite_uneven_work_and_faults) {
  uint64_t rounds = 0, too_late = 0;
  for (uint64_t seed = 1; seed <= 210; ++seed) {
    Random random(seed);
    const auto up_to = [&](uint32_t n) { return 1 + static_cast<uint32_t>(random.below(n)); };
    Trial trial = diloco_trial("diloco", kDilocoCodecs[seed % std::size(kDilocoCodecs)]);
    trial.seed = seed;
    trial.options.rule.every = up_to(8);
    trial.options.equal_weights = random.chance(0.5);
    trial.nodes = up_to(5);
    trial.workers_per_node = up_to(3);
    trial.floats = up_to(60);
    trial.passes = up_to(3);
    trial.has_tiny_chunks = random.chance(0.5);
    trial.borrowed_arrays = up_to(3) - 1;
    trial.network.jitter = milliseconds(up_to(3) - 1);
    trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 25); };
    trial.step_duration = [seed](WorkerId w, uint32_t step) {
      const uint64_t draw = mix(seed, w.value, step);
      return microseconds(static_cast<int64_t>((200 + draw % 1000) * (draw % 13 == 0 ? 20 : 1)));
    };
    if (trial.nodes > 1 && random.chance(0.5)) {
      sim::RandomFaultOptions faults;
      faults.nodes = trial.nodes;
      faults.horizon = milliseconds(60);
      faults.longest = milliseconds(6);
      faults.faults_per_node = 6;
      trial.faults = sim::random_faults(seed, faults);
    }
    use_quadratic_loss(trial);
    const SharedModels shared(trial);
    Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    for (const uint32_t of_node : shared.rounds()) EXPECT_EQ(of_node, shared.rounds()[0]) << seed;
    rounds += shared.rounds()[0];
    too_late += result.reasons["a worker was too late for its round"];
  }
  EXPECT_GT(rounds, 1000u);
  EXPECT_GT(too_late, 500u);
}

// DiLoCo as in the paper, with a weight for each worker.
std::vector<double> reference_diloco(const Trial& trial, const std::vector<double>& weights) {
  const AverageOptions& options = trial.options;
  std::vector<double> shared(trial.floats), momentum(trial.floats);
  for (uint32_t round = 0; round < trial.passes; ++round) {
    std::vector<double> change(trial.floats);
    for (uint32_t w = 0; w < trial.workers(); ++w) {
      std::vector<double> x = shared;
      for (uint32_t step = 0; step < options.rule.every; ++step) {
        step_towards_own_minimum(WorkerId{w}, std::span(x));
      }
      for (size_t i = 0; i < x.size(); ++i) change[i] += weights[w] * (x[i] - shared[i]);
    }
    for (size_t i = 0; i < shared.size(); ++i) {
      momentum[i] = options.outer_momentum * momentum[i] + change[i];
      shared[i] += options.outer_rate * (change[i] + options.outer_momentum * momentum[i]);
    }
  }
  return shared;
}

// A pass is one round, so that no step overlaps with an exchange.
TEST(AverageDiloco, Without_a_codec_the_result_matches_the_paper_under_both_weightings) {
  const std::vector<double> equal(4, 0.25), by_examples{0.1, 0.2, 0.3, 0.4};
  for (const bool equal_weights : {false, true}) {
    for (const bool has_tiny_chunks : {false, true}) {
      Trial trial = diloco_trial("diloco(8)", "none");
      trial.options.equal_weights = equal_weights;
      trial.has_tiny_chunks = has_tiny_chunks;
      trial.nodes = trial.workers_per_node = 2;
      trial.passes = 6;
      trial.steps = 8;
      trial.examples_of = [](WorkerId w) { return w.value + 1; };
      use_quadratic_loss(trial);
      const Result result = run(trial);
      ASSERT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
      EXPECT_LT(
          result.max_distance_from(reference_diloco(trial, equal_weights ? equal : by_examples)),
          1e-4);
      EXPECT_GT(
          result.max_distance_from(reference_diloco(trial, equal_weights ? by_examples : equal)),
          0.1);
    }
  }
}

// The largest deviations from the expected model, which is the sum of all updates divided by the
// number of workers.
struct UpdateErrors {
  double in_shared_model = 0;
  double with_residuals =
      0;  // in the mean of the replicas plus the residuals of the chunks' owners
};

// The workers add numbers only in the first rounds, each of which overlaps with some steps.
UpdateErrors update_errors_with(const char* codec, AverageSabotage sabotage) {
  constexpr size_t kChunk = 300;  // one for each node
  Trial trial = diloco_trial("diloco(6)", codec);
  trial.options.outer_rate = 1;
  trial.options.outer_momentum = 0;
  trial.options.sabotage = sabotage;
  trial.options.chunking.values = kChunk;
  trial.floats = 700;
  trial.steps = 1200;
  trial.network.latency = microseconds(1200);
  std::vector<double> expected(trial.floats);
  trial.apply_step = [&](WorkerId w, uint32_t step, std::span<float> x) {
    for (size_t i = 0; i < x.size() && step < 30; ++i) {
      const auto added = static_cast<float>(mix(w.value, step, i) % 21) - 10;
      x[i] += added;
      expected[i] += added / trial.workers();
    }
  };
  const SharedModels shared(trial);
  Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << codec;
  UpdateErrors errors;
  for (size_t i = 0; i < expected.size(); ++i) {
    const std::vector<float>& residual = result.checkpoints[i / kChunk].vectors["residual"];
    const double kept = result.mean(i) + (residual.empty() ? 0 : residual[i % kChunk]);
    errors.with_residuals = test::larger_error(errors.with_residuals, std::abs(kept - expected[i]));
    errors.in_shared_model =
        test::larger_error(errors.in_shared_model, std::abs(shared.last()[i] - expected[i]));
  }
  return errors;
}

TEST(AverageDiloco, Nothing_is_lost_by_compression_or_by_steps_during_a_round) {
  for (const std::string codec : kDilocoCodecs) {
    const UpdateErrors errors = update_errors_with(codec.c_str(), AverageSabotage::none);
    EXPECT_LT(errors.with_residuals, 1e-3) << codec;
    // These two codecs need more than the 200 rounds of this run to transmit their residuals.
    if (codec == "sign" || codec == "quantise(2)") continue;
    EXPECT_LT(errors.in_shared_model, 1e-2) << codec;
  }
  EXPECT_GT(update_errors_with("quantise(4)", AverageSabotage::drops_progress).with_residuals, 10);
}

// Returns the time, in milliseconds, at which worker 0 finishes its 300 steps of 1 ms each.
double finish_time_of_worker_0(Trial trial) {
  if (!trial.steps_of) trial.steps = 300;
  use_quadratic_loss(trial);
  const Result result = run(trial);
  EXPECT_TRUE(result.outcome.finished) << result.outcome.stuck_reason;
  return 1e3 * (result.step_ends[0].back() - Instant{}).seconds();
}

TEST(AverageDiloco, A_slow_or_stalled_worker_delays_nobody) {
  for (const char* rule : {"diloco(30)", "diloco(2)", "outer(30)"}) {
    for (const int64_t step_of_worker_2 : {4, 1000}) {
      Trial trial = diloco_trial(rule, "quantise(4)");
      trial.step_duration = [=](WorkerId w, uint32_t) {
        return milliseconds(w.value == 2 ? step_of_worker_2 : 1);
      };
      const double end = finish_time_of_worker_0(trial);
      EXPECT_TRUE(rule == std::string("outer(30)") ? end > 1000 : end < 305) << rule << " " << end;
    }
  }
}

// Worker w adds 1 to value w in each step. Worker 1 takes a quarter as many steps as worker 0.
TEST(AverageDiloco, The_change_of_a_slow_worker_is_weighted_by_its_number_of_examples) {
  Trial trial = diloco_trial("diloco(40)", "none");
  trial.options.outer_rate = 1;
  trial.options.outer_momentum = 0;
  trial.nodes = trial.floats = 2;
  trial.steps_of = [](WorkerId w) { return w.value == 0 ? 40 : 10; };
  trial.step_duration = [](WorkerId w, uint32_t) {
    return microseconds(w.value == 0 ? 1000 : 4100);
  };
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) { x[w.value] += 1; };
  EXPECT_LT(run(trial).max_distance_from(std::vector{0.8 * 40, 0.2 * 10}), 1e-4);
  trial.options.equal_weights = true;
  EXPECT_LT(run(trial).max_distance_from(std::vector{0.5 * 40, 0.5 * 10}), 1e-4);
}

// A round sends 10 KB in each direction, which takes as long as 20 steps.
TEST(AverageDiloco, Transfers_over_a_slow_link_overlap_with_the_steps) {
  for (const char* rule : {"diloco(30)", "outer(30)"}) {
    Trial trial = diloco_trial(rule, "quantise(4)");
    trial.nodes = 2;
    trial.floats = 20'000;
    trial.options.chunking.values = 1024;
    trial.network.link_bytes_per_second = 0.5e6;
    const double end = finish_time_of_worker_0(trial);
    EXPECT_TRUE(rule == std::string("outer(30)") ? end > 450 : end < 305) << rule << " " << end;
  }
}

// The checkpoint is taken three steps after a round.
TEST(AverageDiloco, A_run_that_resumes_from_a_checkpoint_ends_with_the_same_bits) {
  Trial trial = diloco_trial("diloco(8)", "quantise(4)");
  trial.workers_per_node = 2;
  trial.has_tiny_chunks = true;
  trial.steps = 19;
  trial.step_duration = [](WorkerId, uint32_t) { return milliseconds(10); };
  trial.examples_of = [](WorkerId w) { return w.value + 1; };
  use_quadratic_loss(trial);
  Trial uninterrupted = trial;
  uninterrupted.passes = 2;
  const auto expected = run(uninterrupted).values;
  trial.resumes_from = run(trial).checkpoints;
  EXPECT_EQ(run(trial).values, expected);
  trial.resumes_state = false;
  EXPECT_NE(run(trial).values, expected);
}

}  // namespace
}  // namespace hemiola::averaging
