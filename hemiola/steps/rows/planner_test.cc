#include "hemiola/steps/rows/planner.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola::steps {
namespace {

// Three machines at the start of a job. Memory is counted in sizes of the tables.
struct StartingFleet {
  static constexpr uint64_t kTableBytes = 1 << 30;

  explicit StartingFleet(double room) {
    const auto bytes = static_cast<uint64_t>(room * kTableBytes);
    for (NodeId node{0}; node.value < 3; ++node.value) {
      planner.on_status(
          node, {.memory = {0, bytes, bytes}, .origin_bytes = kTableBytes, .has_origin = true}, 0);
    }
    failure = planner.resume({}, out);
    if (failure) return;
    const auto plan = decode<RowPlan>(out.sends.back().body);
    for (NodeId node{0}; node.value < 3; ++node.value) {
      const auto held = std::ranges::count_if(
          plan.holders, [&](const Holders& h) { return std::ranges::count(h, node.value) > 0; });
      planner.on_result(node,
                        {{kTableBytes / kPartitions * static_cast<uint64_t>(held), bytes, bytes}});
    }
    planner.commit({}, out);
  }

  Drain drain(std::vector<NodeId> nodes) { return planner.drain(nodes); }

  RowPlanner planner{{.copies = 2}, std::vector<Member>(3)};
  Outbox out;
  std::optional<StepsFailed> failure;
};

TEST(RowPlanner, A_job_starts_if_one_copy_fits_and_warns_unless_two_do) {
  EXPECT_EQ(StartingFleet(0.3).failure.value().code, ErrorCode::out_of_memory);
  const StartingFleet tight(0.5), roomy(0.9);
  EXPECT_FALSE(tight.failure || roomy.failure);
  EXPECT_EQ(tight.out.lines.at(0).level, Level::warning);
  EXPECT_TRUE(roomy.out.lines.empty());
}

TEST(RowPlanner, Nodes_may_leave_only_if_the_others_can_hold_all_rows) {
  EXPECT_EQ(StartingFleet(0.9).drain({NodeId{1}}), Drain::complete);
  EXPECT_EQ(StartingFleet(1.1).drain({NodeId{1}, NodeId{2}}), Drain::pending);
  EXPECT_EQ(StartingFleet(0.9).drain({NodeId{1}, NodeId{2}}), Drain::impossible);
}

}  // namespace
}  // namespace hemiola::steps
