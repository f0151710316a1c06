// Simulated jobs with borrowed replicas. In each of them, average_world.cc also checks that the
// engine leaves the arrays alone while a program computes.
#include <gtest/gtest.h>

#include <deque>

#include "tests/averaging/average_troubles.h"

namespace hemiola::averaging {
namespace {

class AverageBorrowed : public testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Rules, AverageBorrowed,
                         testing::Values("allreduce", "local(3)", "outer(3)", "diloco(8)", "gossip",
                                         "gossip(3)", "consensus", "backup_workers", "groups",
                                         "groups(2)"),
                         [](const auto& at) {
                           std::string name = at.param;
                           std::erase_if(name, [](char c) { return !std::isalnum(c); });
                           return name;
                         });

// The options make every scheme conserve the sum. Under diloco that also requires that every worker
// contributes to every round.
Trial borrowed_trial(const char* rule, uint64_t seed) {
  Random random(seed);
  const auto up_to = [&](uint32_t n) { return 1 + static_cast<uint32_t>(random.below(n)); };
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average(rule);
  trial.options.outer_rate = 1;
  trial.options.outer_momentum = 0;
  trial.options.idle_workers_count = trial.options.equal_weights = true;
  if (!trial.options.rule.keeps_replicas_equal() && seed % 4 == 0) {
    trial.options.codec = "quantise(8)";
  }
  trial.nodes = up_to(4);
  trial.workers_per_node = up_to(2);
  trial.borrowed_arrays = up_to(3);
  trial.floats = up_to(30);
  trial.has_tiny_chunks = random.chance(0.5);
  trial.passes = 3;
  trial.keeps_model_elsewhere = seed % 2 == 0;
  if (trial.options.rule.kind == AverageRule::Kind::diloco) {
    trial.step_duration = [](WorkerId, uint32_t) { return milliseconds(10); };
    trial.steps = 19;
    return trial;
  }
  trial.network.jitter = milliseconds(up_to(3) - 1);
  trial.steps_of = [seed](WorkerId w) { return static_cast<uint32_t>(mix(seed, w.value) % 10); };
  trial.step_duration = [seed](WorkerId w, uint32_t step) {
    return microseconds(100 + static_cast<int64_t>(mix(seed, w.value, step) % 3000));
  };
  if (trial.nodes > 1 && random.chance(0.3)) drop_links(trial, random);
  return trial;
}

TEST_P(AverageBorrowed, The_in_place_mean_has_the_same_bits_in_all_workers_and_preserves_the_sum) {
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    Trial trial = borrowed_trial(GetParam(), seed);
    Result result;
    ASSERT_LT(drift_of_the_mean(trial, &result), 1e-5)
        << seed << " " << result.outcome.stuck_reason;
    ASSERT_EQ(result.after_means[0].size(), 1 + trial.passes);
    for (const auto& means : result.after_means) EXPECT_EQ(means, result.after_means[0]) << seed;
  }
}

// Without a mean and its barrier, messages of the next pass reach workers that are still idle.
TEST_P(AverageBorrowed, An_idle_worker_finishes_its_exchange_before_it_computes_again) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Trial trial = borrowed_trial(GetParam(), seed);
    trial.nodes = 4;
    trial.passes = 6;
    trial.takes_mean_after_each_pass = false;
    trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
      for (float& v : x) v += static_cast<float>(w.value);
    };
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    double sum = 0;
    for (uint32_t w = 0; w < trial.workers(); ++w) sum += w * result.step_ends[w].size();
    for (const float v : result.means[0]) EXPECT_NEAR(v * trial.workers(), sum, 1e-5 * sum) << seed;
  }
}

TEST_P(AverageBorrowed, A_worker_without_a_model_gets_the_mean_of_the_others) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    Trial trial = borrowed_trial(GetParam(), seed);
    trial.nodes = 4;
    trial.statistics = 2;
    trial.passes = 1;
    trial.worker_without_model = WorkerId{trial.workers() - 1};
    trial.initialise = [&](WorkerId w, std::span<float> x) {
      std::ranges::fill(x, w == trial.worker_without_model ? NAN : static_cast<float>(w.value));
    };
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    for (const auto& means : result.after_means) {
      for (const auto& mean : means) {
        for (const float v : mean) EXPECT_NEAR(v, (trial.workers() - 2) / 2.0, 1e-4) << seed;
      }
    }
  }
}

TEST_P(AverageBorrowed, Statistics_are_averaged_by_the_exact_mean_and_by_nothing_else) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    Trial trial = borrowed_trial(GetParam(), seed);
    trial.statistics = 5;
    trial.passes = 1;
    trial.apply_step = [&](WorkerId w, uint32_t step, std::span<float> x) {
      for (const float v : x.last(trial.statistics)) EXPECT_EQ(v, step * w.value) << seed;
      for (float& v : x) v += static_cast<float>(w.value);
    };
    const Result result = run(trial);
    ASSERT_TRUE(result.outcome.finished) << seed << " " << result.outcome.stuck_reason;
    double sum = 0;
    for (uint32_t w = 0; w < trial.workers(); ++w) sum += w * result.step_ends[w].size();
    for (const auto& means : result.after_means) {
      EXPECT_EQ(means, result.after_means[0]) << seed;
      EXPECT_NEAR(means.back().back(), sum / trial.workers(), 1e-4) << seed;
    }
  }
}

// Only worker 0 takes steps. It exchanges after every eighth step, and may get the result after the
// following one. The model is hidden after the other six steps. As a negative control, hiding it
// after the eighth step too must stop the job.
TEST(AverageBorrowedSteps, A_step_without_an_exchange_does_not_access_the_borrowed_arrays) {
  for (const char* rule : {"local(8)", "gossip(8)", "diloco(8)"}) {
    for (const uint32_t last_hidden : {6u, 7u}) {
      Trial trial;
      trial.options.rule = parse_average(rule);
      trial.nodes = trial.borrowed_arrays = 2;
      trial.steps_of = [](WorkerId w) { return w.value == 0 ? 40 : 0; };
      trial.deadline = Instant{seconds(1).ns};
      trial.is_hidden_in_call = [=](WorkerId, uint32_t step) {
        return step % 8 >= 1 && step % 8 <= last_hidden;
      };
      // A node stops when it reads the NaN of a hidden model.
      EXPECT_EQ(run(trial).outcome.finished, last_hidden == 6) << rule;
    }
  }
}

// A round's chunks take several steps to arrive.
Trial trial_on_devices(const char* rule, uint64_t seed) {
  Trial trial;
  trial.seed = seed;
  trial.options.rule = parse_average(rule);
  trial.nodes = 3;
  trial.borrowed_arrays = 1;
  trial.keeps_model_elsewhere = true;
  trial.floats = 40;
  trial.options.chunking = {.values = 4, .window = 1};
  trial.network.latency = milliseconds(5);
  trial.step_duration = [](WorkerId, uint32_t) { return milliseconds(10); };
  trial.steps = 3 * 30 + 15;
  trial.apply_step = [](WorkerId w, uint32_t, std::span<float> x) {
    for (float& v : x) v += static_cast<float>(w.value);
  };
  return trial;
}

TEST(AverageBorrowedSteps, A_model_that_is_kept_elsewhere_moves_once_in_each_direction_per_round) {
  const uint64_t once_per_round = 3 * 3 * 40;  // rounds, workers, values
  const Result local = run(trial_on_devices("local(30)", 1));
  EXPECT_EQ(local.values_from_model, once_per_round);
  EXPECT_EQ(local.values_to_model, once_per_round);
  const Result diloco = run(trial_on_devices("diloco(30)", 1));
  EXPECT_EQ(diloco.values_from_model, once_per_round);
  EXPECT_EQ(diloco.values_added, once_per_round);
  EXPECT_EQ(diloco.values_to_model, 0u);
}

TEST(AverageBorrowedSteps, Gossip_reaches_a_model_that_is_kept_elsewhere_as_updates) {
  Trial trial = trial_on_devices("gossip(4)", 1);
  trial.network.latency = microseconds(200);
  trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
    if (step == 0) std::ranges::fill(x, 3.0f * static_cast<float>(w.value));
    EXPECT_TRUE(step < 100 || std::abs(x.back() - 3) < 1e-3) << x.back();
  };
  const Result result = run(trial);
  EXPECT_GT(result.values_added, 5 * result.values_to_model);
}

TEST(AverageBorrowedSteps, Updates_train_a_model_that_is_kept_elsewhere_like_one_in_the_rows) {
  for (const char* codec : {"none", "quantise(4)"}) {
    Trial trial = trial_on_devices("diloco(30)", 1);
    trial.machines = {0, 0, 1};
    trial.options.codec = codec;
    trial.options.equal_weights = true;
    trial.start_spread = {};
    trial.apply_step = [](WorkerId w, uint32_t step, std::span<float> x) {
      for (size_t i = 0; i < x.size() && step % 30 == 15; ++i) x[i] += mix(w.value, step, i) % 10;
    };
    const Result elsewhere = run(trial);
    trial.keeps_model_elsewhere = false;
    const std::vector<float> expected = run(trial).means.at(0);
    for (size_t i = 0; i < expected.size(); ++i)
      EXPECT_NEAR(elsewhere.means.at(0)[i], expected[i], 1e-4) << codec;
  }
}

// Worker 2 stalls now and then, so that rounds go ahead without it.
TEST(AverageBorrowedSteps, No_update_is_overwritten_before_a_slow_device_has_read_it) {
  const auto failures = [](AverageSabotage sabotage) {
    uint32_t count = 0;
    for (uint64_t seed = 1; seed <= 30; ++seed) {
      Trial trial = trial_on_devices("diloco(8)", seed);
      trial.options.sabotage = sabotage;
      trial.step_duration = [seed](WorkerId w, uint32_t step) {
        return milliseconds(w.value == 2 && mix(seed, step) % 6 == 0 ? 200 : 10);
      };
      try {
        EXPECT_TRUE(run(trial).outcome.finished) << seed;
      } catch (const std::logic_error&) {
        ++count;
      }
    }
    return count;
  };
  EXPECT_EQ(failures(AverageSabotage::none), 0u);
  EXPECT_GT(failures(AverageSabotage::writes_updates_early), 10u);
}

// The worker waits for a node that has failed, and then continues alone.
TEST(AverageBorrowedSteps, A_step_that_a_membership_change_interrupts_counts_once) {
  for (const char* rule : {"groups", "consensus", "allreduce"}) {
    AverageOptions options;
    options.rule = parse_average(rule);
    std::vector<float> first(2), second(3);
    ReplicaSet set(std::vector{BorrowedMemory{{first, second}, {}}}, Place{NodeId{0}, 2, 1},
                   options);
    const auto post = [](AverageStateMachine& machine, Call& call) {
      call.worker = WorkerId{0};
      Event event{CallPosted{&call}};
      Outbox out;
      machine.on(event, Instant{}, out);
      return out.completions.size() == 1;
    };
    AverageStateMachine before(set);
    MeanCall at_start, after_change;
    at_start.are_equal = true;
    ASSERT_TRUE(post(before, at_start));
    second[1] += 4;
    StepCall step;
    ASSERT_FALSE(post(before, step));
    before.prepare_handover();
    second[1] += 1;

    set.move_to(Place{NodeId{0}, 1, 1});
    AverageStateMachine after(set, true);
    ASSERT_TRUE(post(after, after_change));
    EXPECT_EQ(second[1], 5) << rule;
  }
}

// The second of two workers has not yet fetched its update when the membership changes.
TEST(AverageBorrowedSteps, An_update_that_a_membership_change_holds_back_still_counts) {
  std::vector<float> models = {0, 0}, rows = {0, 0};
  const std::span<float> all(rows);
  ReplicaSet set({BorrowedMemory{{all.first(1)}, {}, true}, {{all.last(1)}, {}, true}},
                 Place{NodeId{0}, 1, 2}, {.rule = parse_average("gossip")});
  std::optional<AverageStateMachine> machine(set);
  const auto post = [&](uint32_t worker, AverageCall& call) {
    call.worker = WorkerId{worker};
    for (std::deque events = {Event{CallPosted{&call}}}; !events.empty(); events.pop_front()) {
      Outbox out;
      machine->on(events.front(), Instant{}, out);
      for (const Outbox::Send& send : out.sends)
        events.push_back(MessageArrived{{.from = NodeId{0}, .kind = send.kind, .body = send.body}});
    }
  };
  const auto take_mean = [&] {
    rows = models;
    std::array<MeanCall, 2> calls;
    for (const uint32_t worker : {0, 1}) post(worker, calls[worker]);
  };
  take_mean();
  LendCall lend(true);
  post(1, lend);
  rows[0] = 8;
  StepCall step;
  post(0, step);
  ASSERT_EQ(rows[1], 4);
  models[0] = 8;
  machine->prepare_handover();
  machine.emplace(set, true);
  take_mean();
  EXPECT_EQ(rows, std::vector<float>({4, 4}));
}

}  // namespace
}  // namespace hemiola::averaging
