#include "whatif/run_profile.h"

#include <gtest/gtest.h>

#include "whatif/recorded_for_test.h"

namespace hemiola::whatif {
namespace {

TEST(RunProfile, The_profile_has_the_node_speeds_and_the_link_of_the_run) {
  const RunProfile profile = profile_of(simulate_and_record(
      {.nodes = 3, .simulation = {.latency = 2e-3, .bytes_per_second = 2e7, .speeds = {1, 0.5, 1}}},
      micro_batch_program({.batches = 20})));
  EXPECT_EQ(profile.scheme.name, kExact);
  EXPECT_EQ(profile.micro_batches, kMicroBatchesPerBatch);
  EXPECT_EQ(profile.dense_values, kParameters);
  EXPECT_EQ(profile.precision, SumPrecision::fixed64);
  EXPECT_NEAR(profile.examples_per_step, kExamplesPerStep, 0.01);
  ASSERT_EQ(profile.nodes.size(), 3U);
  EXPECT_NEAR(profile.nodes[1].step_seconds, 0.02, 5e-4);
  EXPECT_NEAR(profile.typical_node().step_seconds, 0.01, 5e-4);
  EXPECT_NEAR(profile.typical_node().optimizer_seconds, kOptimizerSeconds, 2e-4);
  EXPECT_NEAR(profile.link.value().latency, 2e-3, 2e-4);
  EXPECT_NEAR(profile.link.value().bytes_per_second, 2e7, 4e6);
}

TEST(RunProfile, The_throughput_of_a_single_node_follows_from_its_computing_time) {
  const RunProfile profile =
      profile_of(simulate_and_record({}, micro_batch_program({.batches = 20})));
  const double expected =
      kMicroBatchesPerBatch * kExamplesPerStep / (kMicroBatchesPerBatch * 0.01 + kOptimizerSeconds);
  EXPECT_NEAR(profile.measured.examples_per_second, expected, 0.02 * expected);
  EXPECT_FALSE(profile.link);
}

TEST(RunProfile, The_profile_has_the_length_of_an_epoch_if_one_was_completed) {
  const auto steps_per_epoch = [](const std::string& scheme, int epochs) {
    const Config config{.nodes = 3, .scheme = scheme, .simulation = {.speeds = {1, 0.2, 1}}};
    return profile_of(
               simulate_and_record(config, micro_batch_program({.batches = 10, .epochs = epochs})))
        .steps_per_epoch;
  };
  // In exact steps, fast workers repeat micro-batches of the slow one. These do not count.
  EXPECT_NEAR(steps_per_epoch("", 8), 10 * kMicroBatchesPerBatch, 0.5);
  EXPECT_NEAR(steps_per_epoch("gossip", 8), 10 * kMicroBatchesPerBatch, 0.5);
  EXPECT_NEAR(steps_per_epoch("", 1), 10 * kMicroBatchesPerBatch, 0.5);
  EXPECT_EQ(steps_per_epoch("", 0), 0);
}

TEST(RunProfile, The_profile_of_a_resumed_run_describes_its_last_attempt) {
  const test::TempFolder folder;
  const auto train = [&](int nodes, int epochs, const std::string& name) {
    simulate({.nodes = nodes,
              .scheme = "local(4)",
              .folder = folder.path(name),
              .resume = "auto",
              .output = {.quiet = true, .log = nullptr},
              .simulation = {.ns_per_example = 1e6, .checkpoints = true}},
             replica_program(120, epochs));
    return profile_of(record::read_record(folder.path(name)));
  };
  train(1, 4, "resumed");
  const RunProfile resumed = train(3, 12, "resumed"), fresh = train(3, 8, "fresh");
  EXPECT_EQ(resumed.epochs, 8U);
  EXPECT_NEAR(resumed.measured.examples_per_second / fresh.measured.examples_per_second, 1, 0.02);
}

TEST(RunProfile, The_profile_has_the_precision_of_the_sums_even_if_a_node_has_failed) {
  for (const SumPrecision precision : {SumPrecision::fixed64, SumPrecision::float32}) {
    const auto run =
        simulate_and_record({.nodes = 2, .simulation = {.kills = {{1, 0.3}}}},
                            micro_batch_program({.batches = 40, .precision = precision}));
    EXPECT_EQ(profile_of(run).precision, precision);
  }
}

TEST(RunProfile, Collective_operations_between_batches_change_neither_throughput_nor_speed) {
  const double per_batch = kMicroBatchesPerBatch * 0.01 + kOptimizerSeconds;
  const double expected = kMicroBatchesPerBatch * kExamplesPerStep / per_batch;
  for (const uint64_t every : {1, 2}) {
    const RunProfile profile = profile_of(
        simulate_and_record({}, micro_batch_program({.batches = 40, .barrier_every = every})));
    EXPECT_NEAR(profile.measured.examples_per_second, expected, 0.02 * expected) << every;
    const NodeSpeed& node = profile.nodes[0];
    EXPECT_NEAR(kMicroBatchesPerBatch * node.step_seconds + node.optimizer_seconds, per_batch,
                0.01 * per_batch)
        << every;
  }
}

TEST(RunProfile, A_record_without_steps_is_refused_and_one_without_a_model_has_no_traffic) {
  EXPECT_THROW(profile_of({}), Error);
  EXPECT_THROW(
      profile_of(simulate_and_record({.nodes = 2}, [](hemiola::Run& run) { run.barrier(); })),
      Error);
  const auto only_computes = [](hemiola::Run& run) {
    for ([[maybe_unused]] const Examples block : run.blocks(100, 1)) run.step();
  };
  EXPECT_FALSE(profile_of(simulate_and_record({.nodes = 2}, only_computes)).has_traffic());
}

}  // namespace
}  // namespace hemiola::whatif
