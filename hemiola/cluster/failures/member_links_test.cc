#include "hemiola/cluster/failures/member_links.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// Node 0 of three, with a connection to node 1 only.
class MemberLinksTest : public testing::Test {
 protected:
  using Cause = MemberLinks::Cause;

  MemberLinksTest() {
    for (uint32_t n = 0; n < 3; ++n)
      membership_.members.push_back({NodeId{n}, "", 1, WorkerId{n}, n});
    links_.change_membership({}, membership_, {NodeId{1}}, /*is_large_job=*/false, Instant{});
    detector_.watch(NodeId{1}, Instant{});
  }
  LinkState link(uint32_t peer, Duration after = {}) const {
    return state_in(links_.report(membership_, Instant{} + after), NodeId{peer});
  }

  ClusterOptions options_;
  FailureDetector detector_{options_};
  MemberLinks links_{options_, detector_};
  Membership membership_{Generation{1}, {}};
};

TEST_F(MemberLinksTest, With_time_a_silent_link_becomes_overdue_and_an_unconnected_one_fails) {
  EXPECT_EQ(link(1).inbound, Reception::good);
  EXPECT_EQ(link(1, seconds(1)).inbound, Reception::overdue);
  EXPECT_EQ(link(2, seconds(9)).inbound, Reception::connecting);
  EXPECT_EQ(link(2, seconds(10)).inbound, Reception::failed);
}

TEST_F(MemberLinksTest, The_outbound_state_is_the_inbound_state_that_the_peer_reports) {
  links_.take_report(NodeId{1}, {{NodeId{0}, Reception::failed}});
  EXPECT_EQ(link(1).outbound, Reception::failed);
  links_.take_report(NodeId{1}, {{NodeId{0}, Reception::good, Reception::failed}});
  EXPECT_EQ(link(1).worst(), Reception::good);
}

TEST_F(MemberLinksTest, A_loss_and_its_cause_outlast_a_new_connection_and_a_new_membership) {
  links_.lose(NodeId{1}, Cause::closed, "closed", {});
  links_.lose(NodeId{1}, Cause::silent, "silent", {});
  links_.connected(NodeId{1});
  links_.change_membership(membership_, membership_, {}, /*is_large_job=*/false, {});
  EXPECT_EQ(links_.loss_of(NodeId{1})->cause, Cause::closed);
  EXPECT_TRUE(links_.restore(NodeId{1}));
  EXPECT_EQ(link(1).inbound, Reception::good);
}

}  // namespace
}  // namespace hemiola
