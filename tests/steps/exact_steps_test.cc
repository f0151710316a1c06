// Exact steps through the public API: checkpoints, the repair of a model that differs on one node,
// speed in simulated time, and mistakes in the user program.
#include <gtest/gtest.h>

#include <cmath>
#include <filesystem>
#include <list>

#include "hemiola/core/random.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "tests/steps/training.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

Config quiet_job(int nodes) {
  return {.nodes = nodes,
          .writes_files = false,
          .output = {.quiet = true, .log = nullptr},
          .simulation = {.ns_per_example = 1e6}};
}

struct Job {
  std::list<Observations> seen;  // by process
  std::optional<ErrorCode> error;
  Result result;
};

Job run_job(const Config& config, const std::function<void(Run&, Observations&)>& work) {
  Job job;
  try {
    job.result = simulate(config, [&](hemiola::Run& run) { work(run, job.seen.emplace_back()); });
  } catch (const Error& error) {
    job.error = error.code();
  }
  return job;
}

Job run_job(const Config& config, const Training& training) {
  return run_job(config, [&](hemiola::Run& run, Observations& seen) {
    run_training_program(run, training, seen);
  });
}

void expect_same_as_one_worker(const Job& job, const Training& training) {
  const Observations expected = train_alone(training);
  EXPECT_EQ(job.error, std::nullopt);
  for (const Observations& seen : job.seen) {
    EXPECT_EQ(first_difference(seen, expected), "");
    EXPECT_TRUE(seen.hashes.contains("the end"));
  }
}

class ExactCheckpoints : public testing::Test {
 protected:
  Config job(int nodes, bool resumes) {
    Config config = quiet_job(nodes);
    config.folder = folder_.path("run");
    if (resumes) config.resume = config.folder;
    config.writes_files = config.simulation.checkpoints = true;
    return config;
  }

  void stop_again_and_again(const Training& training) {
    for (int attempt = 0; attempt < 20; ++attempt) {
      std::stop_source stop;
      Config config = job(1 + attempt % 3, attempt > 0);
      config.settings = settings_for(training);
      config.stop = stop.get_token();
      Training stopping = training;
      stopping.after_step = [&](hemiola::Run&, uint64_t, float&) { stop.request_stop(); };
      const Job stopped = run_job(config, stopping);
      if (!stopped.error) {
        EXPECT_GE(attempt, 3);
        return expect_same_as_one_worker(stopped, training);
      }
      ASSERT_EQ(stopped.error, ErrorCode::interrupted);
      for (const Observations& seen : stopped.seen)
        EXPECT_EQ(first_difference(seen, train_alone(training)), "");
    }
    FAIL() << "the job makes no progress";
  }

  TempFolder folder_;
};

TEST_F(ExactCheckpoints, A_job_that_is_stopped_again_and_again_resumes_on_any_number_of_nodes) {
  stop_again_and_again({});
}

TEST_F(ExactCheckpoints, So_does_one_with_tables) { stop_again_and_again({.has_tables = true}); }

TEST_F(ExactCheckpoints, So_does_one_with_compression) {
  stop_again_and_again({.compress = "quantise(4)"});
}

TEST_F(ExactCheckpoints, A_job_resumes_in_mid_epoch_from_a_checkpoint_requested_in_a_step) {
  Training failing{.checkpoints_in_epoch = true};
  failing.after_step = [](hemiola::Run&, uint64_t steps, float&) {
    if (steps == 10) throw Error("the end of this run", ErrorCode::job_failed);
  };
  ASSERT_EQ(run_job(job(3, false), failing).error, ErrorCode::job_failed);
  const Job resumed = run_job(job(2, true), Training{.checkpoints_in_epoch = true});
  expect_same_as_one_worker(resumed, {});
  EXPECT_EQ(resumed.seen.front().hashes.count("step 6"), 0u);
  EXPECT_EQ(resumed.seen.front().hashes.count("step 8"), 1u);
  const auto last = newest_good(folder_.path("run/checkpoints"), [](const std::string&) {});
  EXPECT_TRUE(last.value().manifest.tables.empty());
}

// Draws jobs of exact or local steps in which one node gets into trouble after a random step.
struct TroubledJob {
  explicit TroubledJob(uint64_t seed) : random(seed) {
    config.seed = seed;
    config.folder = folder.path("run");
    config.writes_files = config.simulation.checkpoints = true;
    config.stop = stop.get_token();
    config.scheme = std::array{"", "", "gossip", "diloco(2)", "local(2)"}[seed % 5];
    training = {.scheme = config.scheme, .compress = seed % 5 == 1 ? "quantise(8)" : ""};
  }

  Job run(const std::function<void(hemiola::Run&)>& trouble) {
    const auto victim = static_cast<int>(random.below(static_cast<uint64_t>(config.nodes)));
    Training troubled = training;
    troubled.after_step = [&](hemiola::Run& run, uint64_t steps, float&) {
      if (run.id() == victim && steps == step) trouble(run);
    };
    config.settings = settings_for(training, config.settings);
    return run_job(config, troubled);
  }

  void expect_to_resume_near_the_trouble() {
    config.resume = config.folder;
    config.settings = settings_for(training);
    config.stop = {};
    config.nodes = 1 + static_cast<int>(random.below(3));
    const Job resumed = run_job(config, training);
    ASSERT_EQ(resumed.error, std::nullopt);
    if (!config.scheme.empty()) {
      EXPECT_LT(resumed.seen.front().last_error, 37 / 2.0);  // half that of the untrained model
      return;
    }
    expect_same_as_one_worker(resumed, training);
    EXPECT_FALSE(resumed.seen.front().hashes.contains("step " + std::to_string(step - 1)));
  }

  Random random;
  uint64_t step = 3 + random.below(7);
  TempFolder folder;
  Training training;
  std::stop_source stop;
  Config config = quiet_job(2 + static_cast<int>(random.below(3)));
};

// Takes 100 s, which is far above the limits in these tests.
void hang(hemiola::Run& run) {
  for (int second = 0; second < 55; ++second) run.spend(1);
}

TEST(TroubledJobs, A_job_that_cannot_continue_saves_first) {
  for (const uint64_t seed : seeds(10, 200)) {
    SCOPED_TRACE(replay(seed));
    TroubledJob job(seed);
    job.config.settings = {seed % 2 ? "cluster.on_loss=end"
                                    : "cluster.min_nodes=" + std::to_string(job.config.nodes)};
    // After steps 5 to 8 the others may wait in an evaluation or a sum. Their weights could be
    // swapped there, so a job that ends at once does not save them.
    if (seed % 2 && job.step >= 5 && job.step <= 8) job.step = 3 + job.step % 2;
    const auto fail = [](hemiola::Run& run) {
      run.spend(1);
      throw std::domain_error("planted");
    };
    EXPECT_THROW(job.run(fail), std::domain_error);
    job.expect_to_resume_near_the_trouble();
  }
}

TEST(TroubledJobs, A_hung_node_and_no_other_is_removed_at_the_limit_and_not_before) {
  for (const uint64_t seed : seeds(10, 100)) {
    SCOPED_TRACE(replay(seed));
    for (const bool reaches_limit : {true, false}) {
      TroubledJob job(seed);
      if (reaches_limit) job.config.settings = {"cluster.hang_limit_s=20"};
      const Job done = job.run(hang);
      ASSERT_EQ(done.error, std::nullopt);
      int finished = 0;
      for (const Observations& seen : done.seen) {
        finished += seen.hashes.contains("the end");
        EXPECT_EQ(
            job.config.scheme.empty() ? first_difference(seen, train_alone(job.training)) : "", "");
      }
      EXPECT_EQ(finished, job.config.nodes - reaches_limit);
    }
  }
}

TEST(TroubledJobs, A_stop_does_not_wait_for_a_hung_node) {
  for (const uint64_t seed : seeds(10, 100)) {
    SCOPED_TRACE(replay(seed));
    TroubledJob job(seed);
    const Job stopped = job.run([&](hemiola::Run& run) {
      job.stop.request_stop();
      hang(run);
      ADD_FAILURE() << "the job has waited";
    });
    ASSERT_EQ(stopped.error, ErrorCode::interrupted);
    job.expect_to_resume_near_the_trouble();
  }
}

TEST_F(ExactCheckpoints, A_stop_during_a_long_action_of_once_costs_only_one_leader) {
  std::stop_source stop;
  Config config = job(4, false);
  config.stop = stop.get_token();
  int attempts = 0;
  const Job stopped = run_job(config, [&](hemiola::Run& run, Observations&) {
    run.once([&] { ++attempts, stop.request_stop(), hang(run); });
  });
  EXPECT_EQ(stopped.error, ErrorCode::interrupted);
  EXPECT_EQ(attempts, 2);
}

TEST_F(ExactCheckpoints, A_stop_abandons_a_slow_transfer_of_the_state) {
  std::stop_source stop;
  Config config = job(3, false);
  config.stop = stop.get_token();
  config.simulation.bytes_per_second = 1e7;
  config.simulation.kills = {{2, 1}};
  config.simulation.restarts = {{2, 2}};
  const std::vector<std::byte> state(50 << 20);
  const auto save = [&] {
    stop.request_stop();
    return std::vector{std::span(state)};
  };
  const Job stopped = run_job(config, [&](hemiola::Run& run, Observations&) {
    ExactSteps exact = run.exact_steps({.tensors = {{"w", 1}},
                                        .save = save,
                                        .load = [](auto) { ADD_FAILURE() << "it has arrived"; },
                                        .hash = [] { return uint64_t{0}; }});
    for ([[maybe_unused]] const auto step : exact.steps(1000)) {
      for ([[maybe_unused]] const auto index : exact.micro_batches(3)) {
        exact.contribute({.tensors = {{}}, .examples = 100});
      }
    }
  });
  EXPECT_EQ(stopped.error, ErrorCode::interrupted);
  EXPECT_FALSE(std::filesystem::is_empty(config.folder + "/checkpoints"));
}

TEST_F(ExactCheckpoints, A_checkpoint_of_a_model_with_other_frozen_parameters_is_refused) {
  ASSERT_EQ(run_job(job(1, false), Training{.identity = "frozen = 1"}).error, std::nullopt);
  EXPECT_EQ(run_job(job(1, true), Training{.identity = "frozen = 2"}).error,
            ErrorCode::incompatible);
}

TEST(ExactSteps, A_node_that_rounds_differently_gets_the_model_of_the_majority) {
  // The difference arises just before the nodes compare their models, so no micro-batch is computed
  // with it.
  Job job = run_job(quiet_job(3), [](hemiola::Run& run, Observations& seen) {
    const auto drift = [&](hemiola::Run&, uint64_t steps, float& weight) {
      if (run.id() == 0 && steps == 8) weight = std::nextafter(weight, 100.0F);
    };
    run_training_program(run, {.after_step = drift, .rounding = run.id() == 0 ? "other" : ""},
                         seen);
  });
  EXPECT_NE(first_difference(job.seen.front(), train_alone({})), "");
  job.seen.front().hashes.erase("step 7");
  expect_same_as_one_worker(job, {});
}

TEST(ExactSteps, Only_they_may_be_compressed_on_a_lone_node) {
  const Training training{.compress = "quantise(8)"};
  Config config = quiet_job(1);
  config.settings = settings_for(training);
  EXPECT_EQ(run_job(config, training).error, std::nullopt);
  const Job with_table = run_job(config, [](hemiola::Run& run, Observations&) {
    run.table("rows", {.rows = 1, .dim = 1});
    run.finish();
  });
  EXPECT_EQ(with_table.error, ErrorCode::invalid_input);
}

TEST(ExactSteps, Sums_of_floats_are_equal_on_all_nodes) {
  const Job job = run_job(quiet_job(3), Training{.precision = SumPrecision::float32});
  ASSERT_EQ(job.error, std::nullopt);
  for (const Observations& seen : job.seen) EXPECT_EQ(first_difference(seen, job.seen.front()), "");
}

// A model of one value, whose state is that value.
ExactSteps declare_value(Run& run, float& value) {
  const auto bytes = std::as_writable_bytes(std::span(&value, 1));
  return run.exact_steps(
      {.tensors = {{"value", 1}},
       .save = [bytes] { return std::vector<std::span<const std::byte>>{bytes}; },
       .load = [bytes](auto saved) { std::ranges::copy(saved, bytes.begin()); },
       .find_non_finite = [&value] { return std::isfinite(value) ? "" : "value"; }});
}

// Adds 1 to the value in each step.
void count_steps(ExactSteps& exact, float& value, uint64_t steps) {
  for ([[maybe_unused]] const uint64_t step : exact.steps(steps)) {
    const float one = 1;
    for ([[maybe_unused]] const uint32_t index : exact.micro_batches(2)) {
      exact.contribute({.tensors = {{&one, 1}}, .examples = 1});
    }
    value += exact.result(0)[0];
  }
}

TEST_F(ExactCheckpoints, A_resumed_run_with_more_loops_repeats_the_once_call_after_the_loops) {
  for (const int loops : {1, 3}) {
    float saved = 0;
    simulate(job(2, loops > 1), [&](hemiola::Run& run) {
      float value = 0;
      ExactSteps exact = declare_value(run, value);
      for (int loop = 0; loop < loops; ++loop) count_steps(exact, value, 4);
      run.once([&] { saved = value; });
      run.finish();
    });
    EXPECT_EQ(saved, 4 * loops);
  }
}

TEST_F(ExactCheckpoints, Resuming_in_a_loop_of_an_epoch_warns_if_its_number_of_steps_has_changed) {
  const auto warnings_with = [&](uint32_t steps_per_epoch, bool resumes) {
    std::stop_source stop;
    Config config = job(1, resumes);
    config.stop = stop.get_token();
    int warnings = 0;
    config.listener = [&](const RunEvent& event) {
      const auto* message = std::get_if<LogMessage>(&event);
      warnings += message && message->level == Level::warning;
    };
    Training training{.epochs = 1, .steps_per_epoch = steps_per_epoch};
    training.after_step = [&](hemiola::Run&, uint64_t, float&) { stop.request_stop(); };
    EXPECT_EQ(run_job(config, training).error, ErrorCode::interrupted);
    return warnings;
  };
  warnings_with(200, false);
  const int with_same_steps = warnings_with(200, true);
  EXPECT_EQ(warnings_with(400, true), with_same_steps + 1);
}

TEST(ExactSteps, Progress_events_take_no_virtual_time) {
  Config config = quiet_job(1);
  const double unwatched_seconds = run_job(config, Training{}).result.seconds;
  int progress_events = 0;
  config.listener = [&](const RunEvent& event) {
    progress_events += std::holds_alternative<Progress>(event);
  };
  EXPECT_EQ(run_job(config, Training{}).result.seconds, unwatched_seconds);
  EXPECT_GT(progress_events, 0);
}

TEST(ExactSteps, Two_interleaved_loops_of_steps_are_rejected) {
  const Job job = run_job(quiet_job(1), [](hemiola::Run& run, Observations&) {
    float value = 0;
    ExactSteps exact = declare_value(run, value);
    auto first = exact.steps(3), second = exact.steps(3);
    auto in_first = first.begin();
    second.begin();
    ++in_first;
    run.finish();
  });
  EXPECT_EQ(job.error, ErrorCode::invalid_input);
}

TEST(ExactSteps, A_loop_of_steps_that_continues_in_the_next_epoch_is_rejected) {
  const Job job = run_job(quiet_job(1), [](hemiola::Run& run, Observations&) {
    float value = 0;
    ExactSteps exact = declare_value(run, value);
    auto steps = exact.steps(5);
    std::optional<decltype(steps.begin())> step;
    for ([[maybe_unused]] const auto epoch : run.epochs(2)) {
      if (!step) step = steps.begin();
      ++*step;
    }
    run.finish();
  });
  EXPECT_EQ(job.error, ErrorCode::invalid_input);
}

double seconds_of_steps(const Config& config, uint64_t steps, uint32_t micro_batches) {
  return simulate(
             config,
             [&](hemiola::Run& run) {
               float value = 1;
               ExactSteps exact = declare_value(run, value);
               for ([[maybe_unused]] const uint64_t step : exact.steps(steps)) {
                 for ([[maybe_unused]] const uint32_t index : exact.micro_batches(micro_batches)) {
                   exact.contribute({.tensors = {{&value, 1}}, .examples = kExamplesPerMicroBatch});
                 }
               }
               run.barrier();
               run.finish();
             })
      .seconds;
}

TEST(ExactSteps, Nodes_of_unequal_speed_deliver_most_of_their_summed_throughput) {
  Config config = quiet_job(3);
  config.simulation.speeds = {0.25, 0.5, 1};
  config.simulation.spread = 0.1;
  const double ideal = 50 * 32 * 0.01 / 1.75;
  const double share = ideal / seconds_of_steps(config, 50, 32);
  std::printf("  %.1f %% of the summed throughput\n", 100 * share);
  EXPECT_GT(share, 0.9);
}

TEST(ExactSteps, A_stall_shorter_than_a_step_costs_little_more_than_the_time_of_its_node) {
  Config config = quiet_job(4);
  const double without_stalls = seconds_of_steps(config, 100, 32);
  config.faults = {.stall_chance = 0.01, .stall_seconds = 0.06};
  // The stalls take 6 % of the nodes' time. If a step had to wait for each, they would cost more.
  EXPECT_LT(seconds_of_steps(config, 100, 32) / without_stalls, 1.15);
}

TEST(ExactSteps, A_kill_costs_less_than_one_step) {
  const double step = seconds_of_steps(quiet_job(3), 1, 48);
  for (const uint32_t node : {0, 2}) {
    Config config = quiet_job(4);
    config.simulation.kills = {{node, 0.1}};
    // Without the killed node, the three others would have needed 2 * step.
    EXPECT_LT(seconds_of_steps(config, 2, 48), 2 * step + step / 2) << node;
  }
}

TEST(ExactSteps, Nodes_with_different_initial_values_start_from_those_of_the_first_node) {
  simulate(quiet_job(3), [](hemiola::Run& run) {
    float value = run.id() == 0 ? 7 : 8;
    declare_value(run, value);
    run.barrier();
    EXPECT_EQ(value, 7);
    run.finish();
  });
}

TEST(ExactSteps, A_value_that_is_not_finite_reaches_all_nodes_and_the_next_step_is_normal) {
  simulate(quiet_job(2), [](hemiola::Run& run) {
    float value = 1;
    ExactSteps exact = declare_value(run, value);
    for (const uint64_t step : exact.steps(2)) {
      for (const uint32_t index : exact.micro_batches(4)) {
        const float gradient = step == 0 && index == 3 ? INFINITY : static_cast<float>(index);
        exact.contribute({.tensors = {{&gradient, 1}}, .examples = 1});
      }
      EXPECT_TRUE(step == 0 ? std::isnan(exact.result(0)[0]) : exact.result(0)[0] == 1.5F);
    }
    run.finish();
  });
}

TEST(ExactSteps, Mistakes_of_the_program_end_the_job_instead_of_hanging) {
  enum Mistake { kFewerSteps, kOtherCount, kBreak, kNoContribution, kOperationInside, kWrongSize };
  for (int mistake = kFewerSteps; mistake <= kWrongSize; ++mistake) {
    const Job job = run_job(quiet_job(2), [&](hemiola::Run& run, Observations&) {
      const auto makes_mistake = [&](Mistake which) { return mistake == which && run.id() == 1; };
      std::vector<float> values(2);
      ExactSteps exact = declare_value(run, values[0]);
      for ([[maybe_unused]] const uint64_t step : exact.steps(makes_mistake(kFewerSteps) ? 2 : 3)) {
        for ([[maybe_unused]] const uint32_t i :
             exact.micro_batches(makes_mistake(kOtherCount) ? 5 : 4)) {
          if (makes_mistake(kBreak)) break;
          if (makes_mistake(kNoContribution)) continue;
          if (makes_mistake(kOperationInside)) run.barrier();
          exact.contribute(
              {.tensors = {{values.data(), makes_mistake(kWrongSize) ? 2u : 1u}}, .examples = 1});
        }
      }
      run.finish();
    });
    EXPECT_EQ(job.error, ErrorCode::invalid_input) << mistake;
  }
}

}  // namespace
}  // namespace hemiola::test
