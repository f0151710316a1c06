#include "hemiola/average/schemes/merge_rule.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

using TwoFloats = std::vector<float>;
const MergePlan kByAdaGrad{MergePlan::Rule::adagrad, 0.1F}, kShortSum{MergePlan::Rule::short_sum};

// Adds the changes of a node that has the same share in all rows.
void add(MergeRule& rule, std::span<const float> changes, float share) {
  rule.add(changes, {{&share, 1}, std::vector<uint32_t>(changes.size())});
}

// Merges the changes that two nodes have made to a row of zeros. Under adagrad the row consists of
// one value and its sum of squared gradients.
TwoFloats merged(const MergePlan& plan, const TwoFloats& first, const TwoFloats& second) {
  const TwoFloats before = {0, 0};
  MergeRule rule(plan);
  rule.begin({"rows", 1, 2, plan.rule == MergePlan::Rule::adagrad ? 1U : 2U, {}}, before);
  add(rule, first, 0.75F);
  add(rule, second, 0.25F);
  const auto change = rule.end();
  return {change.begin(), change.end()};
}

TEST(MergeRule, Changes_of_a_row_that_is_far_from_its_optimum_add_up) {
  const MergePlan plan{MergePlan::Rule::adagrad, 0.1F, 1};
  const TwoFloats row = merged(plan, {1, 1e-4F}, {1, 1e-4F});
  EXPECT_NEAR(row[0], 2, 0.01);
  EXPECT_EQ(row[1], 2e-4F);
}

TEST(MergeRule, The_sum_of_first_AdaGrad_steps_is_shortened_as_it_would_be_in_one_process) {
  EXPECT_NEAR(merged(kByAdaGrad, {1, 1e-4F}, {1, 1e-4F})[0], 1.414, 0.01);
}

TEST(MergeRule, Changes_of_a_row_that_has_converged_on_every_node_are_averaged) {
  const TwoFloats row = merged(kByAdaGrad, {1, 1e8F}, {1, 1e8F});
  EXPECT_NEAR(row[0], 1, 0.02);
  EXPECT_EQ(row[1], 2e8F) << "one process would have seen all gradients";
}

TEST(MergeRule, A_given_curvature_is_used_even_if_the_gradients_are_small) {
  const TwoFloats before = {0, 1}, change = {1, 1e-4F}, none = {0, 0}, curvature = {1e6F};
  for (const TwoFloats* second : {&change, &none}) {
    MergeRule rule(kByAdaGrad);
    rule.begin({"rows", 1, 2, 1, {}}, before, curvature);
    add(rule, change, 0.5F);
    add(rule, *second, 0.5F);
    EXPECT_NEAR(rule.end()[0], 1, 0.01);
  }
}

TEST(MergeRule, A_given_curvature_applies_to_all_values_of_a_row_with_one_sum) {
  const std::vector<float> before(6), changes = {1, 2, 1e-4F, 1, 2, 1e-4F}, curvature = {0, 1e6F};
  const MergePlan plan{MergePlan::Rule::adagrad, 0.1F, 1};
  MergeRule rule(plan);
  rule.begin({"rows", 2, 3, 2, {}}, before, curvature);
  add(rule, changes, 0.5F);
  add(rule, changes, 0.5F);
  const auto change = rule.end();
  EXPECT_NEAR(change[1], 4, 0.01);
  EXPECT_NEAR(change[4], 2, 0.01);
}

TEST(MergeRule, The_change_of_a_row_that_only_one_node_has_changed_is_applied_in_full) {
  EXPECT_NEAR(merged(kByAdaGrad, {1, 1e8F}, {0, 0})[0], 1, 1e-5);
  EXPECT_EQ(merged(kShortSum, {0, 0}, {30, 40}), (TwoFloats{30, 40}));
}

TEST(MergeRule, In_a_vector_the_step_of_a_tiny_gradient_does_not_undo_that_of_a_large_one) {
  const std::vector<float> before(4), large = {1, 0, 1, 0}, tiny = {-1, 1, 1e-6F, 1e-6F};
  MergeRule rule(kByAdaGrad);
  rule.begin({"rows", 1, 4, 2, {}}, before);
  add(rule, large, 0.5F);
  add(rule, tiny, 0.5F);
  const auto change = rule.end();
  EXPECT_NEAR(change[0], 1, 0.01);
  EXPECT_NEAR(change[1], 1, 0.01) << "a value that only one node has changed gets the full change";
  EXPECT_EQ(change[3], 1e-6F);
}

TEST(MergeRule, A_row_that_no_node_has_changed_stays_the_same) {
  for (const MergePlan& plan : {MergePlan{}, kByAdaGrad, kShortSum}) {
    EXPECT_EQ(merged(plan, {0, 0}, {0, 0}), (TwoFloats{0, 0}));
  }
}

TEST(MergeRule, Short_changes_of_a_vector_add_up_and_long_ones_count_once) {
  EXPECT_EQ(merged(kShortSum, {0.25F, 0}, {0.25F, 0.5F}), (TwoFloats{0.5F, 0.5F}));
  EXPECT_EQ(merged(kShortSum, {3, 4}, {3, 4}), (TwoFloats{3, 4}));
}

TEST(MergeRule, The_mean_weights_each_node_by_its_share_of_the_examples) {
  EXPECT_EQ(merged({}, {4, 0}, {0, 4}), (TwoFloats{3, 1}));
}

TEST(MergeRule, A_plan_that_does_not_fit_the_tables_is_refused) {
  const std::vector<TableSpec> tables = {{"a", 2, 4, 2, {}}, {"b", 3, 1, 0, {}}};
  EXPECT_NO_THROW(check_merge_plan({}, tables));
  EXPECT_NO_THROW(check_merge_plan({.times = {{}, {1, 2, 3}}, .mean_example = {0.5F, 1}}, tables));
  EXPECT_THROW(check_merge_plan({.times = {{1, 2}}}, tables), Error);
  EXPECT_THROW(check_merge_plan({.times = {{1, 2}, {1, 2}}}, tables), Error);
  EXPECT_THROW(check_merge_plan({.mean_example = {1, 2, 3}}, tables), Error);
  EXPECT_THROW(check_merge_plan({.curvature = {1, 2}}, tables), Error);
  EXPECT_THROW(check_merge_plan({.rule = MergePlan::Rule::adagrad}, tables), Error);
}

}  // namespace
}  // namespace hemiola
