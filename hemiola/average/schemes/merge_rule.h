// Makes one change of what several nodes have done to the same rows. It is between their sum and
// their mean. Where a node has done little to a row, others' changes add to its own; where it has
// come near to what its examples want, each of the others has come there too.
//
// mean       The mean, in which a node counts by its examples.
// adagrad    AdaGrad's sum S estimates the curvature. Steps that added dS to it would have closed
//            the gap c = rate * dS / sqrt(S + dS) times over, and did close c / (1 + c) of it. The
//            sum of changes is scaled to what one process would have closed with all these steps.
//            AdaGrad's sums add up. In vectors with a sum for each value, a node's change counts by
//            the root of its S + dS, since AdaGrad's first step is as long for a tiny gradient as
//            for a large one. Under a squared loss dS is small where the fit is good, however large
//            the curvature; so there the caller names that, and it takes the place of the first dS.
// short_sum  For vectors of words, which have no such sums. Changes add up while their sum is short
//            beside a vector. A longer sum is cut, but not below the longest change of one node.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/merge_plan.h"
#include "hemiola/core/table_spec.h"

namespace hemiola {

// Throws Error if the plan does not fit the tables.
void check_merge_plan(const MergePlan& plan, std::span<const TableSpec> tables);

// All spans have the same rows of one table, side by side.
class MergeRule {
 public:
  explicit MergeRule(const MergePlan& plan) : plan_(plan) {}

  // `before`: the rows without the changes; it lives until end(), and only adagrad reads it.
  // `curvature`: by row, of all nodes' examples; only for rows of one value and its sum.
  void begin(const TableSpec& table, std::span<const float> before,
             std::span<const float> curvature = {});
  // One node's changes. share: its part of all nodes' examples.
  void add(std::span<const float> changes, float share);
  std::span<const float> end();

 private:
  void find_steps(const float* changes, const std::vector<float>& shares);
  template <class F>
  void each_with_root(size_t row, const float* changes, F&& f);

  const MergePlan& plan_;
  size_t rows_ = 0, width_ = 0, values_ = 0;
  std::span<const float> before_, curvature_;
  std::vector<float> shares_, all_shares_;  // then, by row: of the node, or nodes, that changed it
  std::vector<float> sum_;
  std::vector<float> apart_;      // by row, over the nodes: sum of c / (1 + c), or largest square
  std::vector<float> steps_;      // by row: c
  bool by_sums_ = false;          // changes count by the roots of their sums
  std::vector<float> all_steps_;  // then, by row: the sum of c over the nodes
};

}  // namespace hemiola
