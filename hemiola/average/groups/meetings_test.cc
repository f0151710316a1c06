#include "hemiola/average/groups/meetings.h"

#include <gtest/gtest.h>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

using Members = std::vector<uint32_t>;

TEST(GroupMeetings, Two_halves_that_take_turns_are_apart_until_a_round_includes_both) {
  GroupMeetings meetings(4);
  EXPECT_FALSE(meetings.is_split(Members{0, 2}));
  meetings.record_round(Members{0, 2});
  EXPECT_FALSE(meetings.is_split(Members{0, 2}));
  EXPECT_FALSE(meetings.is_split(Members{1, 3}));
  meetings.record_round(Members{1, 3});
  EXPECT_TRUE(meetings.is_split(Members{0, 2}));
  EXPECT_TRUE(meetings.is_split(Members{1, 3}));
  EXPECT_FALSE(meetings.is_split(Members{0, 1, 2}));
  meetings.record_round(Members{0, 1, 2});
  EXPECT_FALSE(meetings.is_split(Members{0, 2}));
}

TEST(GroupMeetings, A_slow_member_is_not_waited_for) {
  GroupMeetings meetings(4);
  for (int round = 0; round < 100; ++round) {
    EXPECT_FALSE(meetings.is_split(Members{0, 1, 2}));
    meetings.record_round(Members{0, 1, 2});
  }
}

TEST(GroupMeetings, Halves_that_split_while_a_member_is_absent_are_repeatedly_reunited) {
  GroupMeetings meetings(5);
  int splits = 0;
  for (int round = 0; round < 1000; ++round) {
    const Members half = round % 2 ? Members{0, 1} : Members{2, 3};
    if (meetings.is_split(half)) {
      ++splits;
      meetings.record_round(Members{0, 1, 2, 3});
    } else {
      meetings.record_round(half);
    }
  }
  EXPECT_GE(splits, 1000 / (5 * 4) - 1);
}

// A majority always includes a member of the majority that took part in the previous round.
TEST(GroupMeetings, A_majority_of_the_group_is_never_apart) {
  Random random(5);
  for (uint32_t n = 1; n <= 9; ++n) {
    GroupMeetings meetings(n);
    for (int round = 0; round < 300; ++round) {
      Members all(n);
      for (uint32_t i = 0; i < n; ++i) all[i] = i;
      shuffle(all, random);
      all.resize(n / 2 + 1);
      EXPECT_FALSE(meetings.is_split(all));
      meetings.record_round(all);
    }
  }
}

}  // namespace
}  // namespace hemiola
