#include "hemiola/steps/scheduler.h"

#include <gtest/gtest.h>

namespace hemiola::steps {
namespace {

constexpr NodeId kFirst{0}, kSecond{1};

Instant at_ms(int64_t ms) { return Instant{} + milliseconds(ms); }

// In step 0, after `count` micro-batches of `each_ms`, if that is given.
Claim claim_of(uint32_t index, int64_t each_ms = 0, uint32_t count = 1) {
  const uint32_t computed = each_ms > 0 ? count : 0;
  return {.of = {index}, .computed = {computed, computed}, .spent = milliseconds(each_ms * count)};
}

// A step has four micro-batches. Each node has computed one in 10 ms, and has begun another.
class TwoNodes : public testing::Test {
 protected:
  TwoNodes() {
    scheduler_.open(0, std::vector<bool>(4), at_ms(0));
    scheduler_.set_idle(kFirst);
    scheduler_.set_idle(kSecond);
    first_ = scheduler_.assign(at_ms(0));
    EXPECT_TRUE(scheduler_.claim(kFirst, claim_of(0, 10), at_ms(10)));
    EXPECT_TRUE(scheduler_.claim(kSecond, claim_of(2, 10), at_ms(10)));
    EXPECT_EQ(scheduler_.assign(at_ms(10)).assignments.size(), 2u);
  }

  MicroBatchScheduler scheduler_{2};
  MicroBatchScheduler::Decisions first_;
};

TEST_F(TwoNodes, An_assignment_lists_the_upcoming_micro_batches_of_this_step_and_the_next) {
  std::vector<std::pair<uint32_t, uint32_t>> upcoming;
  for (const auto& next : first_.assignments[1].second.upcoming) {
    upcoming.emplace_back(next.steps_ahead, next.index);
  }
  EXPECT_EQ(upcoming, (std::vector<std::pair<uint32_t, uint32_t>>{{0, 3}, {1, 2}, {1, 3}}));
}

TEST_F(TwoNodes, A_micro_batch_is_duplicated_only_when_it_is_late_and_counts_once) {
  EXPECT_TRUE(scheduler_.claim(kFirst, claim_of(1, 10), at_ms(20)));
  const auto waiting = scheduler_.assign(at_ms(20));
  EXPECT_TRUE(waiting.assignments.empty());
  ASSERT_TRUE(waiting.ask_again);
  const auto late = scheduler_.assign(*waiting.ask_again);
  ASSERT_EQ(late.assignments.size(), 1u);
  EXPECT_EQ(late.assignments[0].first, kFirst);
  EXPECT_EQ(late.assignments[0].second.last, MicroBatches{3});
  EXPECT_TRUE(scheduler_.claim(kFirst, claim_of(3), at_ms(45)));
  EXPECT_FALSE(scheduler_.claim(kSecond, claim_of(3), at_ms(46)));
}

TEST_F(TwoNodes, A_claim_for_an_earlier_step_is_refused) {
  scheduler_.open(1, std::vector<bool>(4), at_ms(40));
  EXPECT_FALSE(scheduler_.claim(kSecond, claim_of(3), at_ms(50)));
}

TEST(MicroBatchScheduler, The_last_micro_batch_is_kept_for_a_fast_node_unless_that_node_stalls) {
  MicroBatchScheduler scheduler(2);
  scheduler.open(0, std::vector<bool>(4), at_ms(0));
  scheduler.set_idle(kFirst);
  scheduler.set_idle(kSecond);
  scheduler.assign(at_ms(0));
  scheduler.claim(kFirst, claim_of(0, 10), at_ms(10));
  scheduler.assign(at_ms(25));
  scheduler.claim(kSecond, claim_of(2, 30), at_ms(30));
  const auto refused = scheduler.assign(at_ms(30));
  EXPECT_TRUE(refused.assignments.empty());
  EXPECT_TRUE(refused.ask_again);
  EXPECT_FALSE(scheduler.assign(at_ms(60)).assignments.empty());
}

TEST(MicroBatchScheduler, A_slow_node_that_arrives_first_leaves_the_work_to_the_others) {
  MicroBatchScheduler scheduler(2);
  scheduler.set_speed(kFirst, SpeedEstimate(0.01));
  scheduler.set_speed(kSecond, SpeedEstimate(0.3));
  scheduler.open(0, std::vector<bool>(4), at_ms(0));
  scheduler.set_idle(kSecond);
  EXPECT_TRUE(scheduler.assign(at_ms(0)).assignments.empty());
  EXPECT_FALSE(scheduler.assign(at_ms(300)).assignments.empty()) << "unless they do not come";
}

TEST(SpeedEstimate, Neither_compiling_nor_one_stall_makes_a_node_slow_but_two_stalls_do) {
  SpeedEstimate speed;
  for (const double seconds : {60.0, 60.0, 60.0, 10.0, 0.1}) {
    speed.add(seconds, at_ms(0));
    EXPECT_EQ(speed.settled(), 0);
    EXPECT_TRUE(speed.is_due(1, 1, at_ms(0)));
  }
  speed.add(0.1, at_ms(0));
  speed.add(11, at_ms(0));
  EXPECT_LT(speed.settled(), 0.2);
  speed.add(11, at_ms(0));
  EXPECT_EQ(speed.settled(), 11);
  EXPECT_TRUE(speed.is_due(1, 1, at_ms(0)));
  speed.add(11, at_ms(0));
  EXPECT_FALSE(speed.is_due(1, 1, at_ms(999'000)));
  EXPECT_TRUE(speed.is_due(1, 1, at_ms(1'001'000)));
}

TEST(MicroBatchScheduler, It_reports_a_long_warm_up_once_unless_all_nodes_have_had_one) {
  const auto after_warm_up = [](double seconds) {
    SpeedEstimate speed;
    for (const double each : {seconds + 1, 1.0, 1.0, 1.0}) speed.add(each, at_ms(0));
    return speed;
  };
  for (const double of_first : {0, 50}) {
    MicroBatchScheduler scheduler(2);
    scheduler.set_speed(kFirst, after_warm_up(of_first));
    EXPECT_FALSE(scheduler.take_long_warm_up());
    scheduler.set_speed(kSecond, after_warm_up(60));
    EXPECT_EQ(scheduler.take_long_warm_up(),
              of_first == 0 ? std::optional(std::pair(kSecond, seconds(60))) : std::nullopt);
    EXPECT_FALSE(scheduler.take_long_warm_up());
  }
}

// A step has ten micro-batches. Each node has computed one in 10 ms, and has received the rest of
// its share as a lease. The first node has finished its lease.
class TwoLeases : public testing::Test {
 protected:
  TwoLeases() {
    scheduler_.open(0, std::vector<bool>(10), at_ms(0));
    scheduler_.set_idle(kFirst);
    scheduler_.set_idle(kSecond);
    scheduler_.assign(at_ms(0));
    scheduler_.claim(kFirst, claim_of(0, 10), at_ms(10));
    scheduler_.claim(kSecond, claim_of(5, 10), at_ms(10));
    EXPECT_EQ(scheduler_.assign(at_ms(10)).assignments.at(1).second.leased,
              (std::vector<MicroBatches>{{6}, {7}, {8}}));
    EXPECT_TRUE(scheduler_.claim(kFirst, claim_of(4, 10, 4), at_ms(50)));
  }

  MicroBatchScheduler scheduler_{2, seconds(1)};
};

TEST_F(TwoLeases, Only_the_holder_of_a_lease_may_claim_its_micro_batches) {
  EXPECT_FALSE(scheduler_.claim(kFirst, claim_of(7), at_ms(50)));
  EXPECT_FALSE(scheduler_.claim(kFirst, claim_of(9), at_ms(50)));
  EXPECT_TRUE(scheduler_.claim(kSecond, claim_of(9), at_ms(50)));
}

TEST_F(TwoLeases, An_idle_node_takes_over_the_unfinished_micro_batches_of_a_stalled_node) {
  const auto waiting = scheduler_.assign(at_ms(50));
  EXPECT_TRUE(waiting.revocations.empty());
  Instant now = waiting.ask_again.value();
  EXPECT_EQ(scheduler_.assign(now).revocations, std::vector{kSecond});
  EXPECT_TRUE(scheduler_.assign(now).revocations.empty());
  scheduler_.on_lease_returned(kSecond, 2, now);
  for (const uint32_t index : {9, 8, 7}) {
    EXPECT_EQ(scheduler_.assign(now).assignments.at(0).second.last, MicroBatches{index});
    now = now + milliseconds(10);
    EXPECT_TRUE(scheduler_.claim(kFirst, claim_of(index, 10), now));
  }
  EXPECT_FALSE(scheduler_.claim(kSecond, claim_of(7), now));
}

// The second node takes the four micro-batches of its share at once, and stalls.
class FourAtOnce : public testing::Test {
 protected:
  FourAtOnce() {
    for (const NodeId node : {kFirst, kSecond}) scheduler_.set_speed(node, SpeedEstimate(0.01));
    scheduler_.set_most_at_once(kSecond, 4);
    scheduler_.open(0, std::vector<bool>(8), at_ms(0));
    scheduler_.set_idle(kSecond);
    EXPECT_EQ(scheduler_.assign(at_ms(0)).assignments.at(0).second.last, kFour);
    for (const uint32_t index : {0, 1, 2, 3}) scheduler_.claim(kFirst, claim_of(index), at_ms(40));
    scheduler_.set_idle(kFirst);
    const auto waiting = scheduler_.assign(at_ms(40));
    EXPECT_TRUE(waiting.assignments.empty());
    now_ = waiting.ask_again.value();
    EXPECT_GE(now_, at_ms(80)) << "the helper needs 40 ms for all four";
    EXPECT_EQ(scheduler_.assign(now_).assignments.at(0).second.last, MicroBatches{7});
  }

  static constexpr MicroBatches kFour{4, 4};
  MicroBatchScheduler scheduler_{2};
  Instant now_;
};

TEST_F(FourAtOnce, They_all_count_if_their_claim_is_the_first) {
  EXPECT_TRUE(scheduler_.claim(kSecond, {.of = kFour}, now_));
  EXPECT_FALSE(scheduler_.claim(kFirst, claim_of(7), now_));
  EXPECT_TRUE(scheduler_.assign(now_).assignments.empty());
}

TEST_F(FourAtOnce, None_of_them_counts_otherwise_and_the_rest_is_assigned_once) {
  EXPECT_TRUE(scheduler_.claim(kFirst, claim_of(7), now_));
  EXPECT_FALSE(scheduler_.claim(kSecond, {.of = kFour}, now_));
  const auto rest = scheduler_.assign(now_).assignments;
  EXPECT_EQ(rest.at(0).second.last, MicroBatches{6});
  EXPECT_EQ(rest.at(1).second.last, (MicroBatches{4, 2}));
}

}  // namespace
}  // namespace hemiola::steps
