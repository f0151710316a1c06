// tests/steps/lost_time_test.cc tests the accounts in whole jobs.
#include "hemiola/cluster/accounts.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// In each of its processes, node 1 keeps node 0 waiting for so many seconds, and is then removed.
double wait_after_silences(std::initializer_list<double> lengths, double patience) {
  const Member healthy{.node = NodeId{0}};
  Member silent{.node = NodeId{1}, .domain = {0, 1}};
  Accounts accounts;
  for (const double length : lengths) {
    ++silent.instance;
    accounts.on_membership({.members = {healthy, silent}}, {});
    const std::optional<Activities> activities[] = {kWaiting, std::nullopt};
    for (int second = 0; second < length; ++second)
      accounts.on_tick(activities, seconds(1), {seconds(patience), {}});
    accounts.on_membership({.members = {healthy}}, {});
  }
  return accounts.wait_of(1, silent.node, {}).seconds();
}

TEST(Accounts, A_small_debt_does_not_bring_a_costly_node_back_soon) {
  EXPECT_EQ(wait_after_silences({3}, 0), 0);
  const double cost = Accounts::kFirstCredit + 1;
  EXPECT_NEAR(wait_after_silences({cost}, 0), 100 * cost, 1);
}

TEST(Accounts, A_job_whose_processes_start_slowly_bars_a_node_only_for_its_second_silence) {
  EXPECT_EQ(wait_after_silences({31}, 30), 0);
  EXPECT_GT(wait_after_silences({31, 31}, 30), 100 * 30);
}

TEST(Accounts, Each_of_eight_nodes_of_a_machine_can_save_up_for_one_hang_but_not_for_two) {
  for (const double hung : {121, 242}) {
    Membership membership;
    for (uint32_t node = 0; node < 8; ++node) membership.members.push_back({.node = NodeId{node}});
    const Accounts::Patience patience{.hang = seconds(120)};
    Accounts accounts;
    accounts.on_membership(membership, {});
    std::vector<std::optional<Activities>> activities(8, kProgressing);
    accounts.on_tick(activities, seconds(3600), patience);
    activities.assign(8, kWaiting);
    activities.back() = kBusy;
    accounts.on_tick(activities, seconds(hung), patience);
    const Member gone = membership.members.back();
    membership.members.pop_back();
    accounts.on_membership(membership, {});
    EXPECT_EQ(accounts.bars(gone.domain.machine, gone.node, {}), hung > 240);
  }
}

}  // namespace
}  // namespace hemiola
