#include "hemiola/steps/local_planner.h"

#include <gtest/gtest.h>

#include <map>

namespace hemiola::steps {
namespace {

class LocalPlannerTest : public testing::Test {
 protected:
  LocalPlannerTest() { set_seconds({1, 1, 1}); }

  void set_seconds(const std::vector<double>& seconds) {
    for (NodeId n{0}; n.value < 3; ++n.value)
      planner_.set_speed(n, SpeedEstimate(seconds[n.value]));
  }

  // A step takes two seconds.
  void begin(uint32_t node, uint64_t step, bool wants_pause = false) {
    const Instant now = Instant{} + seconds(2 * static_cast<double>(step));
    for (const auto& [to, plan] :
         planner_.on_step_begun(NodeId{node}, {step, 6, wants_pause}, now)) {
      sizes_[plan.planning.planned_steps - 1].push_back(plan.share.end - plan.share.first);
      pause_at_ = plan.planning.pause_at;
    }
  }

  using Sizes = std::vector<uint32_t>;
  LocalPlanner planner_{3, {}};
  std::map<uint64_t, Sizes> sizes_;  // by step and node
  uint64_t pause_at_ = 0;
};

TEST_F(LocalPlannerTest, The_shares_follow_the_speeds) {
  set_seconds({0.5, 2, 2});
  begin(0, 0);
  EXPECT_EQ(sizes_[0], (Sizes{4, 1, 1}));
}

TEST_F(LocalPlannerTest, A_node_that_falls_behind_gets_no_shares_until_it_catches_up) {
  for (uint64_t step = 0; step < 6; ++step) begin(0, step), begin(1, step);
  EXPECT_LE(sizes_[6][2] + sizes_[7][2], 1u);
  begin(2, 6);
  begin(0, 6);
  EXPECT_GE(sizes_[6 + LocalPlanner::kLookAhead][2], 2u);
}

TEST_F(LocalPlannerTest, A_node_that_the_rounds_wait_for_keeps_its_shares_through_a_short_stall) {
  planner_ = {3, {}, Rounds::need_each_node_sometimes};
  set_seconds({1, 1, 1});
  begin(2, 0);
  for (uint64_t step = 0; step < 12; ++step) begin(0, step), begin(1, step);
  EXPECT_EQ(sizes_[3], (Sizes{2, 2, 2}));
  EXPECT_EQ(sizes_[4], (Sizes{2, 2, 2}));
  EXPECT_EQ(sizes_[13], (Sizes{3, 3, 0}));
}

TEST_F(LocalPlannerTest, A_new_node_gets_one_micro_batch_and_does_not_run_ahead_without_work) {
  set_seconds({1, 1, 0});
  begin(0, 0);
  EXPECT_EQ(sizes_[0][2] + sizes_[1][2] + sizes_[2][2], 1u);
  for (uint64_t step = 0; step < 3; ++step) begin(2, step);
  EXPECT_EQ(sizes_.size(), 3u);
}

TEST_F(LocalPlannerTest, A_hopeless_node_gets_work_only_if_the_rounds_need_it) {
  for (const bool rounds_need_it : {false, true}) {
    planner_ = {3, {}, rounds_need_it ? Rounds::need_all_nodes : Rounds::need_nobody};
    sizes_.clear();
    set_seconds({1, 1, 30});
    begin(0, 0);
    EXPECT_EQ(sizes_[1][2], rounds_need_it ? 1u : 0u);
  }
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
