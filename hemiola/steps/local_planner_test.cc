#include "hemiola/steps/local_planner.h"

#include <gtest/gtest.h>

#include <map>

namespace hemiola::steps {
namespace {

class LocalPlannerTest : public testing::Test {
 protected:
  void begin(uint32_t node, uint64_t step, bool wants_pause = false) {
    for (const auto& [to, plan] : planner_.on_step_begun(NodeId{node}, {step, 6, wants_pause})) {
      sizes_[plan.planning.planned_steps - 1].push_back(plan.share.end - plan.share.first);
      pause_at_ = plan.planning.pause_at;
    }
  }

  using Sizes = std::vector<uint32_t>;
  LocalPlanner planner_{3, {}};
  std::map<uint64_t, Sizes> sizes_;  // by step and node
  uint64_t pause_at_ = 0;
};

TEST_F(LocalPlannerTest, A_node_that_falls_behind_gets_no_shares_until_it_catches_up) {
  for (uint64_t step = 0; step < 6; ++step) begin(0, step), begin(1, step);
  EXPECT_EQ(sizes_[LocalPlanner::kMaxBacklog - 1], (Sizes{2, 2, 2}));
  EXPECT_EQ(sizes_[LocalPlanner::kMaxBacklog], (Sizes{3, 3, 0}));
  begin(2, 3);
  begin(0, 6);
  EXPECT_EQ(sizes_[6 + LocalPlanner::kLookAhead], (Sizes{2, 2, 2}));
}

TEST_F(LocalPlannerTest, A_node_without_the_model_gets_no_shares) {
  planner_.set_has_model(NodeId{1}, false);
  begin(0, 0);
  EXPECT_EQ(sizes_[0], (Sizes{3, 0, 3}));
}

TEST_F(LocalPlannerTest, A_pause_comes_after_a_step_no_node_has_passed_and_serves_all_requests) {
  begin(0, 0);
  begin(1, 0, true);
  begin(0, 1);
  EXPECT_EQ(pause_at_, 2 + LocalPlanner::kLookAhead);
  begin(1, 1, true);
  begin(0, 2);
  EXPECT_EQ(pause_at_, 2 + LocalPlanner::kLookAhead);
  begin(0, 4, true);
  EXPECT_EQ(pause_at_, 4 + LocalPlanner::kLookAhead);
}

TEST(Share, Shares_still_cover_a_step_that_has_a_different_number_of_micro_batches) {
  for (const uint32_t size : {1u, 5u, 6u, 13u}) {
    uint32_t covered = 0;
    for (const Share share : {Share{0, 1, 6}, Share{1, 4, 6}, Share{4, 6, 6}}) {
      EXPECT_EQ(share.of(size).first, covered);
      covered = share.of(size).end;
    }
    EXPECT_EQ(covered, size);
  }
}

}  // namespace
}  // namespace hemiola::steps
