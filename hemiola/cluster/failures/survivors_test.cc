#include "hemiola/cluster/failures/survivors.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace hemiola {
namespace {

using Pairs = std::vector<std::pair<uint32_t, uint32_t>>;

Membership membership_of(uint32_t nodes) {
  Membership membership{Generation{1}, {}};
  for (uint32_t n = 0; n < nodes; ++n)
    membership.members.push_back({NodeId{n}, "", 1, WorkerId{n}, n});
  return membership;
}

// What node 0 learns from a roll call when these links have failed.
Connectivity seen_by_node_0(uint32_t nodes, const Pairs& failed) {
  Connectivity known{.self = NodeId{0}};
  for (uint32_t n = 0; n < nodes; ++n) known.reports[NodeId{n}];
  for (const auto& [a, b] : failed) {
    known.reports[NodeId{a}].push_back({NodeId{b}, Reception::failed});
    known.reports[NodeId{b}].push_back({NodeId{a}, Reception::failed});
  }
  for (const LinkState& link : LinkReport(known.reports[NodeId{0}])) known.reports.erase(link.peer);
  return known;
}

std::string removed(uint32_t nodes, const Connectivity& known) {
  const Survivors survivors = choose_survivors(membership_of(nodes), known);
  std::string text = survivors.has_quorum() ? "" : "no quorum ";
  for (const NodeId node : survivors.removed) text += std::to_string(node.value);
  return text;
}
std::string removed(uint32_t nodes, const Pairs& failed) {
  return removed(nodes, seen_by_node_0(nodes, failed));
}

TEST(Survivors, The_newer_member_of_a_single_failed_link_is_removed) {
  EXPECT_EQ(removed(3, {{1, 2}}), "2");
  EXPECT_EQ(removed(3, {{0, 1}}), "1");
}

TEST(Survivors, Only_the_node_with_several_failed_links_is_removed_even_if_it_is_deciding) {
  EXPECT_EQ(removed(4, {{1, 2}, {1, 3}}), "1");
  EXPECT_EQ(removed(4, {{0, 2}, {0, 3}}), "0");
}

TEST(Survivors, A_minority_continues_only_if_the_other_members_are_on_one_machine) {
  const auto has_quorum = [](const std::vector<FailureDomain>& domains) {
    Membership membership = membership_of(4);
    for (size_t n = 0; n < 4; ++n) membership.members[n].domain = domains[n];
    return choose_survivors(membership, seen_by_node_0(4, {{0, 1}, {0, 2}, {0, 3}})).has_quorum();
  };
  EXPECT_TRUE(has_quorum({{1, 1}, {1, 2}, {1, 2}, {1, 2}}));
  EXPECT_TRUE(has_quorum({{1, 1}, {2, 2}, {2, 3}, {2, 4}}));
  EXPECT_FALSE(has_quorum({{1, 1}, {2, 2}, {2, 2}, {3, 3}}));
  EXPECT_FALSE(has_quorum({{1, 1}, {1, 1}, {1, 1}, {1, 1}}));
}

TEST(Survivors, A_node_and_the_holder_of_its_backups_are_not_both_removed_if_others_can_be) {
  EXPECT_EQ(removed(5, {{1, 3}, {2, 4}}), "14");
}

TEST(Survivors, The_nodes_of_one_machine_are_not_neighbours_if_the_job_has_another) {
  Membership membership = membership_of(4);
  Connectivity known = seen_by_node_0(4, {{0, 2}, {0, 3}, {1, 2}, {1, 3}});
  EXPECT_TRUE(choose_survivors(membership, known).waiting_may_save_rows);
  membership.members[2].domain.machine = membership.members[3].domain.machine = 1;
  known.recent_rings = {membership.members};
  EXPECT_FALSE(choose_survivors(membership, known).waiting_may_save_rows);
  EXPECT_FALSE(choose_survivors(membership, known).removes_former_neighbour);
}

TEST(Survivors, The_neighbour_of_a_removed_node_stays_until_its_rows_have_a_new_backup) {
  Membership without_3 = membership_of(5);
  without_3.members.erase(without_3.members.begin() + 3);
  Connectivity known = seen_by_node_0(5, {{1, 2}});
  known.reports.erase(NodeId{3});
  known.recent_rings = {membership_of(5).members, without_3.members};
  EXPECT_EQ(choose_survivors(without_3, known).removed, std::set{NodeId{1}});
  known.recent_rings = {without_3.members};
  EXPECT_EQ(choose_survivors(without_3, known).removed, std::set{NodeId{2}});
}

// The backups of node 3 may have moved to the joiner before it failed.
TEST(Survivors, The_neighbour_of_a_joiner_that_failed_before_work_began_stays) {
  const Membership four = membership_of(4);
  Connectivity known = seen_by_node_0(4, {{2, 3}});
  known.recent_rings = {four.members};
  EXPECT_EQ(choose_survivors(four, known).removed, std::set{NodeId{3}});
  known.recent_rings = {four.members, membership_of(5).members, four.members};
  EXPECT_EQ(choose_survivors(four, known).removed, std::set{NodeId{2}});
}

TEST(Survivors, A_choice_waits_if_a_link_that_it_cannot_see_could_cost_rows) {
  const auto waits = [](const Pairs& failed) {
    EXPECT_EQ(removed(5, failed), "0");
    return choose_survivors(membership_of(5), seen_by_node_0(5, failed)).waiting_may_save_rows;
  };
  EXPECT_TRUE(waits({{0, 1}, {0, 4}}));   // both are neighbours of node 0
  EXPECT_FALSE(waits({{0, 1}, {0, 3}}));  // node 3 could be removed as well
}

TEST(Survivors, Overdue_links_show_which_end_of_a_failed_link_is_at_fault) {
  Connectivity known = seen_by_node_0(4, {{1, 3}});
  known.reports[NodeId{1}].push_back({NodeId{2}, Reception::overdue});
  EXPECT_EQ(removed(4, known), "1");
}

TEST(Survivors, A_node_that_reaches_nobody_has_no_quorum_unless_the_others_have_ended) {
  Connectivity known = seen_by_node_0(4, {{0, 1}, {0, 2}, {0, 3}});
  EXPECT_EQ(removed(4, known), "no quorum 123");
  known.ended = {NodeId{1}};
  EXPECT_EQ(removed(4, known), "no quorum 123");
  known.ended = {NodeId{1}, NodeId{2}};
  EXPECT_EQ(removed(4, known), "123");
}

TEST(Survivors, A_node_that_seems_to_have_exited_is_kept_while_others_still_reach_it) {
  Connectivity known = seen_by_node_0(4, {{0, 2}, {0, 3}});
  known.ended = {NodeId{2}, NodeId{3}};
  EXPECT_EQ(removed(4, known), "0");
}

TEST(Survivors, Leaving_nodes_continue_if_the_member_that_was_to_take_over_is_silent) {
  Membership membership = membership_of(2);
  membership.leaving = {membership.members[0]};
  membership.members.erase(membership.members.begin());
  EXPECT_TRUE(choose_survivors(membership, seen_by_node_0(2, {{0, 1}})).has_quorum());
}

TEST(Survivors, The_search_terminates_with_fifty_failed_links_among_256_nodes) {
  Pairs failed;
  for (uint32_t n = 1; n < 200; n += 4) failed.emplace_back(n, n + 1);
  const Survivors survivors = choose_survivors(membership_of(256), seen_by_node_0(256, failed));
  EXPECT_EQ(survivors.removed.size(), failed.size());
}

}  // namespace
}  // namespace hemiola
