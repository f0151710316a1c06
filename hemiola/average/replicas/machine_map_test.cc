#include "hemiola/average/replicas/machine_map.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola {
namespace {

TEST(MachineMap, Machines_are_numbered_in_the_order_of_their_first_nodes) {
  const MachineMap machines(4, std::vector<uint64_t>{9, 3, 9, 5, 3});
  EXPECT_EQ(machines.count(), 3u);
  EXPECT_EQ(machines.machine_of(NodeId{3}), 2u);
  EXPECT_TRUE(std::ranges::equal(machines.nodes_of(0), std::vector{NodeId{0}, NodeId{2}}));
  EXPECT_EQ(machines.nodes_with(NodeId{1}).size(), 1u) << "the fifth node is not a member";
}

TEST(MachineMap, On_a_single_machine_each_node_counts_as_a_machine) {
  EXPECT_EQ(MachineMap(3, std::vector<uint64_t>{7, 7, 7, 8}).count(), 3u);
  EXPECT_EQ(MachineMap(3).count(), 3u);
}

}  // namespace
}  // namespace hemiola
