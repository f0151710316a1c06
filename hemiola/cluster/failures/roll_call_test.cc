#include "hemiola/cluster/failures/roll_call.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// Node 0 of four holds the roll call.
class RollCallTest : public testing::Test {
 protected:
  using Cause = MemberLinks::Cause;

  RollCallTest() {
    for (uint32_t n = 0; n < 4; ++n)
      membership_.members.push_back({NodeId{n}, "", 1, WorkerId{n}, n});
  }
  void lose(uint32_t node, Cause cause) {
    links_.lose(NodeId{node}, cause, "", now_);
    roll_call_.begin_round(++heartbeat_, false, now_);
  }
  void answer(uint32_t node, std::initializer_list<uint32_t> lost_peers) {
    LinkReport report;
    for (const uint32_t n : lost_peers) report.push_back({NodeId{n}, Reception::failed});
    links_.take_report(NodeId{node}, report);
    roll_call_.take_answer(NodeId{node}, heartbeat_);
  }
  std::string result(Duration after = {}) {
    now_ = now_ + after;
    const auto survivors = roll_call_.decide(links_.report(membership_, now_), holding_, now_);
    if (!survivors) return "undecided";
    if (!survivors->may_continue()) return "no quorum";
    std::string text = "without";
    for (const NodeId node : survivors->removed) text += " " + std::to_string(node.value);
    return text;
  }

  ClusterOptions options_;
  FailureDetector detector_{options_};
  MemberLinks links_{options_, detector_};
  Membership membership_{Generation{1}, {}};
  RollCall roll_call_{options_, membership_, links_};
  Instant now_;
  uint64_t heartbeat_ = 0;
  Holding holding_ = Holding::share;
};

TEST_F(RollCallTest, A_crashed_node_is_removed_as_soon_as_all_others_confirm_it) {
  lose(3, Cause::closed);
  answer(1, {3});
  EXPECT_EQ(result(), "undecided");
  answer(2, {3});
  EXPECT_EQ(result(), "without 3");
}

TEST_F(RollCallTest, A_node_that_others_still_reach_is_removed_only_after_a_while) {
  lose(3, Cause::closed);
  answer(1, {}), answer(2, {});
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(options_.link_recovery_timeout), "without 3");
}

TEST_F(RollCallTest, A_node_without_the_model_gives_the_others_time_to_propose_first) {
  holding_ = Holding::nothing;
  lose(3, Cause::silent);
  answer(1, {3}), answer(2, {3});
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(seconds(2)), "undecided");
  EXPECT_EQ(result(seconds(1)), "without 3");
}

TEST_F(RollCallTest, Answers_from_before_the_latest_loss_do_not_count) {
  lose(3, Cause::silent);
  answer(2, {1, 3});
  lose(1, Cause::silent);
  roll_call_.take_answer(NodeId{2}, heartbeat_ - 1);
  EXPECT_EQ(result(seconds(9)), "undecided");
  answer(2, {1, 3});
  EXPECT_EQ(result(), "without 1 3");
}

TEST_F(RollCallTest, Silent_neighbours_get_more_time_because_removing_both_would_lose_rows) {
  lose(2, Cause::silent), lose(3, Cause::silent);
  answer(1, {2, 3});
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(seconds(9)), "undecided");
  EXPECT_EQ(result(seconds(1)), "without 2 3");
}

TEST_F(RollCallTest, The_neighbour_of_a_node_that_has_just_gone_is_removed_only_after_a_while) {
  Membership earlier = membership_;
  earlier.members.push_back({NodeId{4}, "", 1, WorkerId{4}, 4});
  links_.begin_work(earlier);
  lose(3, Cause::closed);
  answer(1, {3}), answer(2, {3});
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(options_.link_recovery_timeout), "without 3");
}

TEST_F(RollCallTest, Nobody_is_removed_while_the_links_of_other_nodes_are_returning) {
  lose(2, Cause::broken), lose(3, Cause::broken);
  answer(1, {2, 3});
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(seconds(5)), "undecided");
  answer(1, {});
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(options_.link_recovery_timeout), "without 0");
}

TEST_F(RollCallTest, A_node_that_hears_nobody_removes_nobody) {
  for (const uint32_t node : {1, 2, 3}) lose(node, Cause::silent);
  EXPECT_EQ(result(), "no quorum");
  EXPECT_TRUE(is_in_minority(membership_, links_, links_.report(membership_, now_)));
}

TEST_F(RollCallTest, A_node_with_all_of_the_state_needs_no_quorum_but_lets_others_propose_first) {
  holding_ = Holding::everything;
  for (const uint32_t node : {1, 2, 3}) lose(node, Cause::silent);
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(seconds(2)), "undecided");
  EXPECT_EQ(result(seconds(1)), "without 1 2 3");
}

TEST_F(RollCallTest, The_only_survivor_of_crashes_continues_after_others_had_time_to_propose) {
  for (const uint32_t node : {1, 2, 3}) lose(node, Cause::closed);
  EXPECT_FALSE(is_in_minority(membership_, links_, links_.report(membership_, now_)));
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(seconds(2)), "undecided");
  EXPECT_EQ(result(seconds(1)), "without 1 2 3");
}

// A firewall that rejects connections makes nodes 1 and 2 look as if they had ended. The majority
// behind it may itself wait 10 s before it gives up rows, and must still be the first to propose.
TEST_F(RollCallTest, A_minority_waits_longer_than_the_majority_also_when_rows_would_be_lost) {
  lose(1, Cause::closed), lose(2, Cause::closed), lose(3, Cause::silent);
  EXPECT_EQ(result(), "undecided");
  EXPECT_EQ(result(seconds(10)), "undecided");
  EXPECT_EQ(result(seconds(2)), "undecided");
  EXPECT_EQ(result(seconds(1)), "without 1 2 3");
}

}  // namespace
}  // namespace hemiola
