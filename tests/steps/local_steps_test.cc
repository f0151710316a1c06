// Local steps without failures, through the public API: which node trains which micro-batch, how
// long training takes, and checkpoints. step_faults_test.cc tests failures.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <list>
#include <set>

#include "hemiola/unstable/io/temp_folder.h"
#include "tests/steps/training.h"

namespace hemiola::test {
namespace {

const std::vector<std::string> kSchemes = {"diloco", "gossip", "groups", "backup_workers"};

struct Job {
  std::vector<Observations> seen;  // by node
  Result result;
};

// A micro-batch takes 10 ms at the speed 1.
Config config_of(const Training& training, int nodes) {
  return {.nodes = nodes,
          .scheme = training.scheme,
          .writes_files = false,
          .output = {.quiet = true},
          .simulation = {.ns_per_example = 1e6}};
}

Job simulate_job(const Config& config, const Training& training) {
  Job job{std::vector<Observations>(static_cast<size_t>(config.nodes))};
  job.result = simulate(config, [&](Run& run) {
    run_training_program(run, training, job.seen[static_cast<size_t>(run.id())]);
  });
  for (const Observations& seen : job.seen) EXPECT_EQ(first_difference(seen, job.seen[0]), "");
  return job;
}

Training long_training(const std::string& scheme, uint32_t micro_batches = 4) {
  return {.epochs = 2, .steps_per_epoch = 200, .micro_batches = micro_batches, .scheme = scheme};
}

TEST(LocalSteps, Each_micro_batch_is_trained_once_and_counted_in_the_records) {
  for (const std::string& scheme : kSchemes) {
    for (const uint32_t micro_batches : {1u, 4u, 7u}) {
      const Training training = long_training(scheme, micro_batches);
      Config config = config_of(training, 4);
      config.simulation.speeds = {1, 0.25, 0.5, 0.25};
      const Job job = simulate_job(config, training);
      std::multiset<std::pair<uint64_t, uint32_t>> trained;
      for (const Observations& seen : job.seen) {
        trained.insert(seen.trained_locally.begin(), seen.trained_locally.end());
      }
      const uint64_t warm_steps = scheme == "diloco" ? 40 : 0;
      EXPECT_EQ(trained.size(), (400 - warm_steps) * micro_batches) << scheme;
      EXPECT_EQ(std::ranges::adjacent_find(trained), trained.end()) << scheme;
      EXPECT_EQ(trained.begin()->first, warm_steps) << scheme;
      EXPECT_EQ(job.seen[0].examples_in_records, 400 * micro_batches * kExamplesPerMicroBatch);
    }
  }
}

// Under groups(4, 3) the nodes are not equal, because one of them waits for the next round.
TEST(LocalSteps, Weights_that_are_swapped_within_a_step_without_a_barrier_cause_one_warning) {
  for (const auto& [swaps, has_barrier] : {std::pair(false, false), {true, true}, {true, false}}) {
    Training training{.scheme = "gossip"};
    training.after_step = [swaps, has_barrier](hemiola::Run& run, uint64_t step, float& weight) {
      if (step % 5 != 1) return;  // the program evaluates in other steps
      if (has_barrier) run.barrier();
      if (swaps) weight += 1;
      run.once([] {});
      if (swaps) weight -= 1;
    };
    int warnings = 0;
    Config config = config_of(training, 2);
    config.listener = [&](const RunEvent& event) {
      warnings += to_json_line(event).contains("before the swap");
    };
    simulate_job(config, training);
    EXPECT_EQ(warnings, swaps && !has_barrier);
  }
}

TEST(LocalSteps, Equal_nodes_share_every_step_equally) {
  for (const std::string scheme : {"diloco", "gossip", "groups(4, 4)", "backup_workers"}) {
    const Training training = long_training(scheme);
    for (const Observations& seen : simulate_job(config_of(training, 4), training).seen) {
      const auto in_same_step = [](const auto& a, const auto& b) { return a.first == b.first; };
      EXPECT_EQ(std::ranges::adjacent_find(seen.trained_locally, in_same_step),
                seen.trained_locally.end())
          << scheme;
    }
  }
}

// Unlike the program in training.h, this loop has no collective operation in every seventh step.
double seconds_of_plain_loop(const std::string& scheme, double latency) {
  Config config = config_of({.scheme = scheme}, 4);
  config.simulation.speeds = {0.25, 0.25, 0.5, 1};
  config.simulation.latency = latency;
  if (scheme == "diloco") config.settings = {"sync.warm_start=0"};
  return simulate(config,
                  [](Run& run) {
                    std::vector<float> weights(10);
                    ExactSteps exact = run.exact_steps(
                        {.save = [&] { return std::vector{std::as_bytes(std::span(weights))}; },
                         .load = [](std::span<const std::byte>) {},
                         .averaged = {weights}});
                    for ([[maybe_unused]] const uint64_t step : exact.steps(1000)) {
                      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(4)) {
                        exact.contribute({.examples = kExamplesPerMicroBatch});
                      }
                    }
                    run.finish();
                  })
      .seconds;
}

TEST(LocalSteps, Neither_slow_nodes_nor_latency_hold_up_the_others) {
  constexpr double kIdealSeconds = 1000 * 4 * 0.01 / (0.25 + 0.25 + 0.5 + 1);
  for (const std::string scheme : {"diloco", "gossip"}) {
    EXPECT_LT(seconds_of_plain_loop(scheme, 0.005), 1.05 * kIdealSeconds) << scheme;
  }
  EXPECT_GT(seconds_of_plain_loop("consensus", 0.005), 1.5 * kIdealSeconds);  // negative control
}

TEST(LocalSteps, A_job_resumes_under_another_scheme_and_on_fewer_nodes) {
  for (const std::string first : {"", "diloco", "gossip"}) {
    for (const std::string second : {"", "diloco", "backup_workers"}) {
      const TempFolder folder;
      Training training{.epochs = 1, .steps_per_epoch = 20, .scheme = first};
      Config config = config_of(training, 3);
      config.writes_files = config.simulation.checkpoints = true;
      config.folder = folder.path("run");
      const Job before = simulate_job(config, training);

      training.epochs = 2;
      training.scheme = config.scheme = second;
      config.nodes = 2;
      config.resume = config.folder;
      const Job after = simulate_job(config, training);
      const uint64_t micro_batches_per_epoch = 20 * training.micro_batches;
      EXPECT_GE(after.seen[0].computed + after.seen[1].computed, micro_batches_per_epoch);
      EXPECT_LT(after.seen[0].computed + after.seen[1].computed, 2 * micro_batches_per_epoch);
      EXPECT_EQ(after.seen[0].examples_in_records,
                2 * micro_batches_per_epoch * kExamplesPerMicroBatch)
          << first << " then " << second;
    }
  }
}

TEST(LocalSteps, A_periodic_checkpoint_needs_no_mean_and_can_be_resumed) {
  const TempFolder folder;
  // Without exchanges, whose phase alone would change the time by up to a second.
  Config config = config_of({.scheme = "gossip(1000)"}, 2);
  config.simulation.bytes_per_second = 400'000;  // a mean takes a second
  config.writes_files = config.simulation.checkpoints = true;
  std::vector<std::string> checkpoints;
  config.listener = [&](const RunEvent& event) {
    if (const auto* saved = std::get_if<CheckpointSaved>(&event))
      checkpoints.push_back(saved->folder);
  };
  uint64_t first_step = 0;
  const auto seconds_with = [&](const std::string& every) {
    config.folder = folder.path(every);
    config.settings = {"checkpoint.every=" + every, "checkpoint.keep=100"};
    first_step = UINT64_MAX;
    return simulate(config,
                    [&](hemiola::Run& run) {
                      std::vector<float> weights(100'000);
                      ExactSteps exact = run.exact_steps(
                          {.save = [&] { return std::vector{std::as_bytes(std::span(weights))}; },
                           .load =
                               [&](auto saved) {
                                 std::memcpy(weights.data(), saved.data(), saved.size());
                               },
                           .averaged = {weights}});
                      for (const uint64_t step : exact.steps(500)) {
                        first_step = std::min(first_step, step);
                        for (const uint32_t index : exact.micro_batches(4)) {
                          weights[index] += 1;
                          exact.contribute({.examples = kExamplesPerMicroBatch});
                        }
                      }
                      run.finish();
                    })
        .seconds;
  };
  const double without = seconds_with("1000 s");
  checkpoints.clear();
  EXPECT_LT(seconds_with("2 s"), without + 0.1);
  ASSERT_GE(checkpoints.size(), 4u);
  config.resume = checkpoints[1];
  config.nodes = 3;
  seconds_with("999 s");
  EXPECT_GT(first_step, 0u);
  EXPECT_LT(first_step, 500u);
}

// Local steps pause at the beginning and at the end of each loop, but no checkpoint is due then.
TEST(LocalSteps, An_interval_in_epochs_gives_checkpoints_only_after_those_epochs) {
  const TempFolder folder;
  const Training training{.epochs = 4, .steps_per_epoch = 5, .scheme = "gossip"};
  Config config = config_of(training, 2);
  config.writes_files = config.simulation.checkpoints = true;
  config.folder = folder.path("run");
  config.settings = {"checkpoint.every=2 epochs"};
  int checkpoints = 0;
  config.listener = [&](const RunEvent& event) {
    checkpoints += std::holds_alternative<CheckpointSaved>(event);
  };
  simulate_job(config, training);
  EXPECT_EQ(checkpoints, 2);
}

}  // namespace
}  // namespace hemiola::test
