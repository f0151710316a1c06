#include "whatif/replay.h"

#include <gtest/gtest.h>

namespace hemiola::whatif {
namespace {

// The real model would take 2 GB on each node. The scaled-down model of the replay takes less than
// a megabyte.
TEST(Replay, Exact_steps_of_a_large_model_take_the_computing_time_plus_the_transfer_time) {
  constexpr double kNodes = 8, kParameters = 124e6, kRate = 125e6, kStepSeconds = 0.5;
  const RunProfile job{.micro_batches = 8, .examples_per_step = 4, .dense_values = 124'000'000};
  const Machines machines{std::vector<NodeSpeed>(8, {kStepSeconds}), {kRate, 50e-6}};
  const Throughput found = replay(job, {"exact"}, machines, {});

  const double bytes_of_node = 12 * kParameters * (kNodes - 1) / kNodes;
  EXPECT_NEAR(found.bytes_per_example / (bytes_of_node / 4), 1, 0.01);
  const double seconds = kStepSeconds + bytes_of_node / kRate;
  EXPECT_NEAR(found.examples_per_second / (kNodes * 4 / seconds), 1, 0.1);
  EXPECT_NEAR(found.computing_share / (kStepSeconds / seconds), 1, 0.1);
}

TEST(Replay, Exact_steps_gain_nothing_from_more_nodes_than_micro_batches) {
  const RunProfile job{.micro_batches = 4, .examples_per_step = 1, .dense_values = 100};
  const auto speed_on = [&](size_t nodes) {
    const Machines machines{std::vector<NodeSpeed>(nodes, {0.1}), {}};
    return replay(job, {"exact"}, machines, {}).examples_per_second;
  };
  EXPECT_NEAR(speed_on(2), 20, 0.5);
  EXPECT_NEAR(speed_on(4), 40, 1);
  EXPECT_NEAR(speed_on(8), 40, 1);
  EXPECT_EQ(speed_on(8), speed_on(8));
}

TEST(Replay, Local_steps_give_each_node_a_micro_batch_even_if_the_record_has_fewer) {
  const RunProfile job{.micro_batches = 2, .examples_per_step = 1, .dense_values = 1'000'000};
  const Machines machines{std::vector<NodeSpeed>(8, {0.1}), {}};
  const double bytes_in_round = 2 * 4e6 * 7 / 8;  // of each node
  EXPECT_NEAR(replay(job, {"local(8)"}, machines, {}).bytes_per_example / (bytes_in_round / 8), 1,
              0.05);
}

}  // namespace
}  // namespace hemiola::whatif
