#include "hemiola/cluster/work/reducer.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

ReducePart part_of(uint32_t worker, uint32_t round, std::vector<double> values) {
  return {.worker = WorkerId{worker}, .round = round, .values = std::move(values)};
}

TEST(Reducer, The_sum_is_added_in_order_of_worker_whatever_order_the_parts_came_in) {
  // In the order of the workers, the sum is (1e16 + 1) + -1e16 = 0. Some other orders give 1.
  const std::vector<std::vector<uint32_t>> orders = {{0, 1, 2}, {0, 2, 1}, {1, 0, 2},
                                                     {1, 2, 0}, {2, 0, 1}, {2, 1, 0}};
  const double values[] = {1e16, 1, -1e16};
  for (const auto& order : orders) {
    Reducer reducer(3);
    for (size_t i = 0; i < 3; ++i) {
      auto result = reducer.add(part_of(order[i], 0, {values[order[i]]}));
      EXPECT_EQ(result.error, "");
      EXPECT_EQ(result.sum.has_value(), i == 2);
      EXPECT_EQ(result.sum.value_or(part_of(0, 0, {0})).values.at(0), 0.0);
    }
  }
}

TEST(Reducer, A_fast_worker_may_be_rounds_ahead) {
  Reducer reducer(2);
  EXPECT_FALSE(reducer.add(part_of(0, 0, {1})).sum);
  EXPECT_FALSE(reducer.add(part_of(0, 1, {10})).sum);
  EXPECT_EQ(reducer.add(part_of(1, 0, {2})).sum->values.at(0), 3);
  EXPECT_EQ(reducer.add(part_of(1, 1, {20})).sum->values.at(0), 30);
}

TEST(Reducer, A_part_that_comes_twice_or_out_of_turn_is_not_added) {
  Reducer reducer(2);
  reducer.add(part_of(0, 0, {1}));
  EXPECT_EQ(reducer.add(part_of(0, 0, {1})).error, "worker 0 called reduce 0 instead of 1");
  EXPECT_EQ(reducer.add(part_of(1, 1, {1})).error, "worker 1 called reduce 1 instead of 0");
  EXPECT_EQ(reducer.add(part_of(1, 0, {2})).sum->values.at(0), 3);
}

TEST(Reducer, Parts_of_different_lengths_are_rejected_and_both_lengths_are_named) {
  Reducer reducer(2);
  reducer.add(part_of(0, 0, {1, 2}));
  EXPECT_EQ(reducer.add(part_of(1, 0, {1})).error,
            "reduce 0: worker 1 has 1 values and worker 0 has 2");
}

TEST(Reducer, The_reducer_reports_which_parts_are_missing) {
  Reducer reducer(3);
  EXPECT_FALSE(reducer.waiting());
  reducer.add(part_of(1, 0, {}));
  const auto waiting = reducer.waiting().value();
  EXPECT_EQ(waiting.round, 0u);
  EXPECT_EQ(waiting.missing, (std::vector{WorkerId{0}, WorkerId{2}}));
}

TEST(Reducer, A_part_may_stand_for_several_workers_and_counts_once_if_it_is_resent) {
  Reducer reducer(4, WorkerId{10});
  ReducePart three = part_of(11, 0, {6});
  three.workers = 3;
  three.block_reports = 2;
  three.blocks_withheld = true;
  EXPECT_FALSE(reducer.add(three).sum);
  EXPECT_EQ(reducer.waiting()->missing, std::vector{WorkerId{10}});
  three.resent = true;
  EXPECT_EQ(reducer.add(three).error, "");
  const ReducePart sum = reducer.add(part_of(10, 0, {1})).sum.value();
  EXPECT_EQ(sum.worker, WorkerId{10});
  EXPECT_EQ(sum.workers, 4u);
  EXPECT_EQ(sum.values, std::vector{7.0});
  EXPECT_EQ(sum.block_reports, 2u);
  EXPECT_TRUE(sum.blocks_withheld);
  three.workers = 4;
  EXPECT_FALSE(reducer.covers(three));
  EXPECT_FALSE(reducer.covers(part_of(9, 0, {})));
}

}  // namespace
}  // namespace hemiola
