#include "hemiola/table/recovery/ownership_plan.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

// One partition with its home on node 0. Nodes 0 to 2 are members, and node 3 is leaving.
PartitionPlan plan_of_one(std::vector<std::vector<CopyRecord>> inventories, bool large) {
  TableOptions options{.spec = {"table", 10, 1}};
  if (large) options.large_bytes = 0;
  const NodeId home{0};
  return plan_ownership(inventories, {&home, 1}, Place{home, 3, 1, 1}, options).partitions[0];
}

std::vector<CopyRecord> copy_at(uint64_t version, uint64_t base_version, bool primary = false) {
  return {{0, 10, version, base_version, primary}};
}

TEST(OwnershipPlan, A_small_partition_goes_home_at_once_but_a_large_one_stays_with_its_backup) {
  const std::vector<std::vector<CopyRecord>> only_backup = {{}, copy_at(5, 5), {}, {}};
  EXPECT_EQ(plan_of_one(only_backup, false).owner, NodeId{0});
  EXPECT_EQ(plan_of_one(only_backup, true).owner, NodeId{1});
  EXPECT_TRUE(plan_of_one(only_backup, true).lost_its_owner);
}

TEST(OwnershipPlan, A_large_partition_goes_home_only_if_the_copy_there_is_current) {
  EXPECT_EQ(plan_of_one({copy_at(6, 6), copy_at(8, 6, true), {}, {}}, true).owner, NodeId{0});
  const PartitionPlan plan = plan_of_one({copy_at(5, 5), copy_at(8, 6, true), {}, {}}, true);
  EXPECT_EQ(plan.owner, NodeId{1});
  EXPECT_EQ(plan.stale, std::vector{NodeId{0}});
}

TEST(OwnershipPlan, A_leaving_node_hands_over_to_its_backup_if_there_is_one) {
  EXPECT_EQ(plan_of_one({{}, {}, copy_at(6, 6), copy_at(8, 6, true)}, true).owner, NodeId{2});
  EXPECT_EQ(plan_of_one({{}, {}, {}, copy_at(8, 8, true)}, true).owner, NodeId{0});
}

TEST(OwnershipPlan, A_partition_without_a_copy_is_reloaded_at_its_home) {
  const PartitionPlan plan = plan_of_one({{}, {}, {}, {}}, true);
  EXPECT_FALSE(plan.source);
  EXPECT_EQ(plan.owner, NodeId{0});
}

}  // namespace
}  // namespace hemiola::table
