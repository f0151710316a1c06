#include "hemiola/core/membership.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

Membership two_nodes() {
  return {Generation{7},
          {{NodeId{3}, "tcp:a:1", 2, WorkerId{0}, 11}, {NodeId{1}, "tcp:b:1", 3, WorkerId{2}, 12}}};
}

TEST(Membership, The_rank_of_a_member_is_its_position_in_the_list) {
  EXPECT_EQ(two_nodes().rank_of(NodeId{3}), 0u);
  EXPECT_EQ(two_nodes().rank_of(NodeId{1}), 1u);
  EXPECT_FALSE(two_nodes().has(NodeId{0}));
  EXPECT_EQ(two_nodes().workers(), 5u);
}

TEST(Membership, Processes_with_the_same_node_id_are_distinguished_by_their_instance) {
  Membership membership;
  membership.members.push_back({NodeId{2}, "tcp:a:1", 1, WorkerId{0}, 7});
  membership.leaving.push_back({NodeId{5}, "tcp:a:2", 1, {}, 8});
  EXPECT_TRUE(membership.has(NodeId{2}, 7) && membership.has(NodeId{5}, 8));
  EXPECT_FALSE(membership.has(NodeId{2}, 8) || membership.has(NodeId{3}, 7));
  Membership later, another;
  later.members.push_back({NodeId{5}, "tcp:a:2", 1, WorkerId{0}, 8});
  another.members.push_back({NodeId{5}, "tcp:a:2", 1, WorkerId{0}, 9});
  EXPECT_TRUE(membership.shares_process_with(later));
  EXPECT_FALSE(membership.shares_process_with(another) ||
               membership.shares_process_with(Membership{}));
}

TEST(Membership, A_membership_survives_encoding_and_decoding) {
  Membership original = two_nodes();
  original.run = "runs/x/7";
  original.members[1].domain = {.host = 5, .machine = 6};
  const auto membership = try_decode<Membership>(encode(original));
  ASSERT_TRUE(membership);
  EXPECT_EQ(membership->run, "runs/x/7");
  EXPECT_EQ(membership->generation, Generation{7});
  EXPECT_EQ(membership->members[1].address, "tcp:b:1");
  EXPECT_EQ(membership->members[1].instance, 12u);
  EXPECT_EQ(membership->members[1].domain.host, 5u);
  EXPECT_EQ(membership->members[1].domain.machine, 6u);
}

TEST(Membership, Decoding_rejects_duplicate_nodes_invalid_worker_numbers_and_truncation) {
  Membership twice = two_nodes();
  twice.members[1].node = NodeId{3};
  EXPECT_FALSE(try_decode<Membership>(encode(twice)));
  Membership overlap = two_nodes();
  overlap.members[1].first_worker = WorkerId{1};
  EXPECT_FALSE(try_decode<Membership>(encode(overlap)));
  Membership huge = two_nodes();
  huge.members[1].workers = UINT32_MAX;
  EXPECT_FALSE(try_decode<Membership>(encode(huge)));
  EXPECT_FALSE(try_decode<Membership>(encode(two_nodes()).slice(0, 9)));
}

}  // namespace
}  // namespace hemiola
