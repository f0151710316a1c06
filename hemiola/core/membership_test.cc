#include "hemiola/core/membership.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

Membership two_nodes() {
  return {Generation{7},
          {{NodeId{3}, "tcp:a:1", 2, WorkerId{0}, 11}, {NodeId{1}, "tcp:b:1", 3, WorkerId{2}, 12}}};
}

TEST(Membership, A_member_stands_where_it_is_in_the_order_of_members) {
  EXPECT_EQ(two_nodes().rank_of(NodeId{3}), 0u);
  EXPECT_EQ(two_nodes().rank_of(NodeId{1}), 1u);
  EXPECT_FALSE(two_nodes().has(NodeId{0}));
  EXPECT_EQ(two_nodes().workers(), 5u);
}

TEST(Membership, Another_process_that_is_the_same_node_later_is_told_from_it) {
  Membership membership;
  membership.members.push_back({NodeId{2}, "tcp:a:1", 1, WorkerId{0}, 7});
  membership.leaving.push_back({NodeId{5}, "tcp:a:2", 1, {}, 8});
  EXPECT_TRUE(membership.has(NodeId{2}, 7) && membership.has(NodeId{5}, 8));
  EXPECT_FALSE(membership.has(NodeId{2}, 8) || membership.has(NodeId{3}, 7));
  Membership later, another;
  later.members.push_back({NodeId{5}, "tcp:a:2", 1, WorkerId{0}, 8});
  another.members.push_back({NodeId{5}, "tcp:a:2", 1, WorkerId{0}, 9});
  EXPECT_TRUE(membership.meets(later));
  EXPECT_FALSE(membership.meets(another) || membership.meets(Membership{}));
}

TEST(Membership, It_comes_back_as_it_was) {
  Membership told = two_nodes();
  told.run = "runs/x/7";
  const auto membership = decode_membership(encode_membership(told));
  ASSERT_TRUE(membership);
  EXPECT_EQ(membership->run, "runs/x/7");
  EXPECT_EQ(membership->generation, Generation{7});
  EXPECT_EQ(membership->members[1].address, "tcp:b:1");
  EXPECT_EQ(membership->members[1].instance, 12u);
}

TEST(Membership, What_has_a_node_twice_or_wrong_worker_numbers_does_not_decode) {
  Membership twice = two_nodes();
  twice.members[1].node = NodeId{3};
  EXPECT_FALSE(decode_membership(encode_membership(twice)));
  Membership overlap = two_nodes();
  overlap.members[1].first_worker = WorkerId{1};
  EXPECT_FALSE(decode_membership(encode_membership(overlap)));
  Membership huge = two_nodes();
  huge.members[1].workers = UINT32_MAX;
  EXPECT_FALSE(decode_membership(encode_membership(huge)));
  EXPECT_FALSE(decode_membership(encode_membership(two_nodes()).slice(0, 9)));
}

}  // namespace
}  // namespace hemiola
