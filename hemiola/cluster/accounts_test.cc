// tests/steps/lost_time_test.cc tests the accounts in whole jobs.
#include "hemiola/cluster/accounts.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// Node 1 keeps node 0 waiting for so long, and is then removed.
double wait_after_silence_of(double length) {
  const Member healthy{.node = NodeId{0}},
      silent{.node = NodeId{1}, .instance = 1, .domain = {0, 1}};
  Accounts accounts;
  accounts.on_membership({.members = {healthy, silent}}, {});
  const std::optional<Activities> activities[] = {kWaiting, std::nullopt};
  accounts.on_tick(activities, seconds(length));
  accounts.on_membership({.members = {healthy}}, {});
  return accounts.wait_of(1, silent.node, {}).seconds();
}

TEST(Accounts, A_small_debt_does_not_bring_a_costly_node_back_soon) {
  EXPECT_EQ(wait_after_silence_of(3), 0);
  const double cost = Accounts::kFirstCredit + 1;
  EXPECT_NEAR(wait_after_silence_of(cost), 100 * cost, 1);
}

}  // namespace
}  // namespace hemiola
