#include "hemiola/average/groups/speeds.h"

#include <gtest/gtest.h>

#include "hemiola/average/replicas/messages.h"

namespace hemiola {
namespace {

std::vector<StepTime> times(std::initializer_list<std::pair<uint32_t, float>> list) {
  std::vector<StepTime> result;
  for (const auto& [w, seconds] : list) result.push_back({WorkerId{w}, seconds});
  return result;
}

TEST(GroupSpeeds, Groups_change_once_all_speeds_are_known) {
  GroupSpeeds speeds(first_plan(Pools(4), 2), Pools(4), 2, 1);
  EXPECT_FALSE(speeds.report(0, times({{0, 1}, {1, 5}})));
  EXPECT_EQ(speeds.reason(), "not all speeds are known");
  EXPECT_FALSE(speeds.report(0, times({{2, 1}, {3, 0}})));
  EXPECT_TRUE(speeds.report(0, times({{2, 1}, {3, 5}})));
  EXPECT_EQ(speeds.plan().number, 1u);
  EXPECT_EQ(speeds.plan().groups, (Groups{{0, 2}, {1, 3}}));
}

TEST(GroupSpeeds, A_report_of_an_older_plan_changes_nothing) {
  GroupSpeeds speeds(first_plan(Pools(4), 2), Pools(4), 2, 1);
  speeds.report(0, times({{0, 1}, {1, 5}, {2, 1}, {3, 5}}));
  ASSERT_EQ(speeds.plan().number, 1u);
  EXPECT_FALSE(speeds.report(0, times({{0, 5}, {1, 1}, {2, 1}, {3, 5}})));
  EXPECT_EQ(speeds.plan().number, 1u);
  // After regrouping, all speeds must be measured again. That of worker 3 is still missing.
  EXPECT_FALSE(speeds.report(1, times({{0, 5}, {1, 5}, {2, 1}})));
  EXPECT_TRUE(speeds.report(1, times({{3, 1}})));
  EXPECT_EQ(speeds.plan().groups, (Groups{{2, 3}, {0, 1}}));
}

TEST(GroupSpeeds, An_invalid_step_time_or_an_unknown_worker_is_rejected) {
  GroupSpeeds speeds(first_plan(Pools(4), 2), Pools(4), 2, 1);
  EXPECT_THROW(speeds.report(0, times({{4, 1}})), InvalidMessage);
  EXPECT_THROW(speeds.report(0, times({{0, -1}})), InvalidMessage);
  EXPECT_THROW(speeds.report(0, times({{0, std::numeric_limits<float>::quiet_NaN()}})),
               InvalidMessage);
}

}  // namespace
}  // namespace hemiola
