#include "hemiola/net/spin_policy.h"

#include <gtest/gtest.h>

namespace hemiola::net {
namespace {

// Counts how many of `waits` waits look first, if an answer comes at once or never.
int looks(SpinPolicy& patience, int waits, bool answered) {
  int tries = 0;
  for (int i = 0; i < waits; ++i) {
    if (!patience.should_spin()) continue;
    ++tries;
    patience.tried(answered);
  }
  return tries;
}

TEST(SpinPolicy, While_answers_come_soon_it_always_looks) {
  SpinPolicy patience;
  EXPECT_EQ(looks(patience, 1000, true), 1000);
}

TEST(SpinPolicy, Without_answers_it_looks_only_now_and_then) {
  SpinPolicy patience;
  EXPECT_LE(looks(patience, 1000, false), 40);
  EXPECT_GE(looks(patience, 1000, false), 20);
}

TEST(SpinPolicy, One_answer_is_enough_to_look_again) {
  SpinPolicy patience;
  looks(patience, 1000, false);
  while (!patience.should_spin()) {
  }
  patience.tried(true);
  EXPECT_EQ(looks(patience, 100, true), 100);
}

}  // namespace
}  // namespace hemiola::net
