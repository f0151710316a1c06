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

TEST(MachineMap, Each_piece_has_one_owner_and_one_route_to_each_other_machine) {
  const MachineMap machines(7, std::vector<uint64_t>{1, 2, 3, 2, 3, 3, 3});
  EXPECT_EQ(machines.pieces_for_all(), 12u);
  for (uint32_t piece = 0; piece < 30; ++piece) {
    uint32_t between_machines = 0;
    for (NodeId node{0}; node.value < 7; ++node.value) {
      const auto [first, stride] = machines.owned_by(node);
      EXPECT_EQ(piece % stride == first, machines.owner(piece) == node);
      const NodeId parent = machines.parent(node, piece);
      EXPECT_EQ(machines.parent(parent, piece), machines.owner(piece));
      between_machines += machines.machine_of(parent) != machines.machine_of(node);
    }
    EXPECT_EQ(between_machines, 2u);
  }
}

}  // namespace
}  // namespace hemiola
