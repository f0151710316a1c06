// Time as an oracle for programs that run ahead of their devices. Two nodes take steps of 16
// micro-batches. The host needs 30 ms to launch one, and a device 100 ms unless a test says
// otherwise.
#include <gtest/gtest.h>

#include "tests/steps/faulty_job.h"
#include "tests/support/seeds.h"

namespace hemiola::test {
namespace {

constexpr double kDeviceSeconds = 0.1;
constexpr double kOverhead = 0.09;  // the first launch, and the messages and copies of a step
constexpr uint64_t kMeasuredStep = 12;

struct SecondNode {
  std::function<double(uint64_t step)> device_seconds = [](uint64_t) { return kDeviceSeconds; };
  double stall = 0;  // of its program, in the third micro-batch of the measured step
};

// Of the measured step, on the first node.
double seconds_of_step(uint64_t seed, const SecondNode& second, Sabotage sabotage = {}) {
  std::map<uint64_t, double> ends;
  std::optional<FaultyJob> job;
  std::map<NodeId, Run*> runs;
  int launched = 0;
  const auto adapt = [&](NodeId node, Training& own) {
    const bool is_second = node.value == 1;
    own.device = {.seed = seed,
                  .now = [&] { return job->now(); },
                  .micro_batch_seconds = (is_second ? second : SecondNode{}).device_seconds,
                  .longest_copy = 1e-4};
    own.after_step = [&, node, is_second](Run& run, uint64_t steps, float&) {
      runs[node] = &run;
      if (!is_second) ends[steps] = job->now();
    };
    own.after_gradient = [&, node, is_second](uint64_t step, std::span<float>) {
      const bool stalls = is_second && step == kMeasuredStep && ++launched == 3;
      if (runs[node]) runs[node]->spend(stalls ? second.stall : 0.02);
    };
  };
  job.emplace(seed, sabotage, false,
              Training{.epochs = 1, .steps_per_epoch = 14, .micro_batches = 16},
              Hardware{.machines = {0, 1, 2, 3, 4, 5},
                       .first_nodes = 2,
                       .has_crashes = false,
                       .adapt = adapt,
                       .is_steady = true});
  Tally tally;
  EXPECT_EQ(job->run({}, tally), "");
  return ends.at(kMeasuredStep + 1) - ends.at(kMeasuredStep);
}

SecondNode slower_by(double factor) {
  return {[factor](uint64_t) { return factor * kDeviceSeconds; }};
}

TEST(RunningAhead, A_device_waits_neither_for_its_program_nor_for_the_leader) {
  for (const uint64_t seed : seeds(10, 100))
    EXPECT_LT(seconds_of_step(seed, {}), 8 * kDeviceSeconds + kOverhead) << replay(seed);
}

TEST(RunningAhead, Shares_follow_the_speeds_of_the_devices) {
  for (const uint64_t seed : seeds(10, 100)) {
    EXPECT_LT(seconds_of_step(seed, slower_by(3)), 12 * kDeviceSeconds + kOverhead) << replay(seed);
    EXPECT_LT(seconds_of_step(seed, slower_by(20)), 16 * kDeviceSeconds + kOverhead)
        << replay(seed);
  }
  EXPECT_GT(seconds_of_step(1, slower_by(20), Sabotage::claims_at_launch), 20 * kDeviceSeconds);
}

TEST(RunningAhead, A_device_that_becomes_slow_keeps_only_two_micro_batches) {
  const SecondNode second{[](uint64_t step) { return step == kMeasuredStep ? 2 : kDeviceSeconds; }};
  for (const uint64_t seed : seeds(10, 100))
    EXPECT_LT(seconds_of_step(seed, second), 2 * 2 + kOverhead) << replay(seed);
}

// The first node computes 14 micro-batches, of which the last six need a round trip each.
TEST(RunningAhead, A_stalled_program_holds_up_no_micro_batch_that_it_has_launched) {
  for (const uint64_t seed : seeds(10, 100))
    EXPECT_LT(seconds_of_step(seed, {.stall = 5}), 18 * kDeviceSeconds) << replay(seed);
  EXPECT_GT(seconds_of_step(1, {.stall = 5}, Sabotage::reports_only_in_calls), 5);
}

// The program does not wait for the micro-batch that ends a local step, but its time counts.
std::pair<Observations, Observations> local_steps_with(double slowness, uint32_t micro_batches) {
  std::optional<FaultyJob> job;
  const auto adapt = [&](NodeId node, Training& own) {
    own.device = {.now = [&] { return job->now(); },
                  .micro_batch_seconds = slower_by(node.value == 1 ? slowness : 1).device_seconds};
    own.after_step = [node](Run& run, uint64_t, float&) { run.spend(0.04 * node.value); };
  };
  job.emplace(
      1, Sabotage::none, false,
      Training{
          .epochs = 1, .steps_per_epoch = 200, .micro_batches = micro_batches, .scheme = "diloco"},
      Hardware{.machines = {0, 1, 2, 3, 4, 5},
               .first_nodes = 2,
               .has_crashes = false,
               .adapt = adapt,
               .is_steady = true});
  Tally tally;
  EXPECT_EQ(job->run({}, tally), "");
  return {job->processes().front().seen, job->processes().back().seen};
}

TEST(RunningAhead, Equal_devices_share_local_steps_equally_even_if_their_hosts_differ) {
  const auto [one, other] = local_steps_with(1, 2);
  const auto in_same_step = [](const auto& a, const auto& b) { return a.first == b.first; };
  for (const auto& trained : {one.trained_locally, other.trained_locally})
    EXPECT_EQ(std::ranges::adjacent_find(trained, in_same_step), trained.end());
}

TEST(RunningAhead, Shares_of_local_steps_follow_the_speeds_of_the_devices) {
  const auto [fast, slow] = local_steps_with(3, 4);
  EXPECT_NEAR(double{1} * fast.trained_locally.size() / slow.trained_locally.size(), 3, 0.3);
  EXPECT_EQ(fast.examples_in_records, 200 * 4 * kExamplesPerMicroBatch);
}

}  // namespace
}  // namespace hemiola::test
