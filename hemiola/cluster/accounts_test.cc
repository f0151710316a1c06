// tests/steps/lost_time_test.cc tests the accounts in whole jobs.
#include "hemiola/cluster/accounts.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

using Members = std::vector<std::optional<Activities>>;

// In each of its processes, node 1 keeps node 0 waiting for so many seconds, and is then removed.
double wait_after_silences(std::initializer_list<double> lengths, bool works_first) {
  const Member healthy{.node = NodeId{0}};
  Member silent{.node = NodeId{1}, .domain = {0, 1}};
  Accounts accounts;
  for (const double length : lengths) {
    ++silent.instance;
    accounts.on_membership({.members = {healthy, silent}}, {});
    if (works_first) accounts.on_tick(Members(2, kProgressing), milliseconds(1), {});
    for (int second = 0; second < length; ++second)
      accounts.on_tick(Members{kWaiting, std::nullopt}, seconds(1), {});
    accounts.on_membership({.members = {healthy}}, {});
  }
  return accounts.wait_of(1, silent.node, {}).seconds();
}

TEST(Accounts, A_small_debt_does_not_bring_a_costly_node_back_soon) {
  EXPECT_EQ(wait_after_silences({3}, false), 0);
  const double cost = Accounts::kFirstCredit + 1;
  EXPECT_NEAR(wait_after_silences({cost}, false), 100 * cost, 1);
}

TEST(Accounts, A_node_that_has_worked_is_barred_only_for_its_second_long_silence) {
  EXPECT_EQ(wait_after_silences({31}, true), 0);
  EXPECT_GT(wait_after_silences({31, 31}, true), 100 * 30);
}

TEST(Accounts, They_name_the_member_for_which_the_job_stands_still_and_since_when) {
  for (const std::optional<Activities> activity : Members{kBusy, kServing, std::nullopt}) {
    Accounts accounts;
    accounts.on_membership({.members = {{.node = NodeId{0}}, {.node = NodeId{4}}}}, {});
    for (int tick = 0; tick < 7; ++tick)
      accounts.on_tick(Members{kWaiting, activity}, seconds(1), {});
    ASSERT_EQ(accounts.hold_ups().size(), 1u);
    EXPECT_EQ(accounts.hold_ups()[0].node, NodeId{4});
    EXPECT_EQ(accounts.hold_ups()[0].seconds, 7);
    EXPECT_EQ(accounts.hold_ups()[0].is_silent, !activity);
    accounts.on_tick(Members{kProgressing, activity}, seconds(1), {});
    EXPECT_TRUE(accounts.hold_ups().empty());
  }
}

// The last node has had a first hang already, which was forgiven.
TEST(Accounts, Each_of_eight_nodes_of_a_machine_can_save_up_for_one_hang_but_not_for_two) {
  for (const double hung : {121, 242}) {
    Membership all;
    for (uint32_t node = 0; node < 8; ++node) all.members.push_back({.node = NodeId{node}});
    Membership others = all;
    others.members.pop_back();
    Members hang(8, kWaiting);
    hang.back() = kBusy;
    Accounts accounts;
    for (const double length : {1000.0, hung}) {
      accounts.on_membership(all, {});
      accounts.on_tick(Members(8, kProgressing), seconds(3600), seconds(120));
      accounts.on_tick(hang, seconds(length), seconds(120));
      accounts.on_membership(others, {});
    }
    EXPECT_EQ(accounts.bars(0, NodeId{7}, {}), hung > 240);
  }
}

}  // namespace
}  // namespace hemiola
