#include "hemiola/net/spin_policy.h"

#include <gtest/gtest.h>

namespace hemiola::net {
namespace {

int count_spins(SpinPolicy& policy, int waits, bool answered) {
  int spins = 0;
  for (int i = 0; i < waits; ++i) {
    if (!policy.should_spin()) continue;
    ++spins;
    policy.record_spin(answered);
  }
  return spins;
}

TEST(SpinPolicy, A_worker_always_spins_while_spinning_succeeds) {
  SpinPolicy policy;
  EXPECT_EQ(count_spins(policy, 1000, true), 1000);
}

TEST(SpinPolicy, A_worker_spins_only_occasionally_while_spinning_fails) {
  SpinPolicy policy;
  EXPECT_LE(count_spins(policy, 1000, false), 40);
  EXPECT_GE(count_spins(policy, 1000, false), 20);
}

TEST(SpinPolicy, One_success_makes_a_worker_spin_at_every_wait_again) {
  SpinPolicy policy;
  count_spins(policy, 1000, false);
  while (!policy.should_spin()) {
  }
  policy.record_spin(true);
  EXPECT_EQ(count_spins(policy, 100, true), 100);
}

}  // namespace
}  // namespace hemiola::net
