// Combines the changes that several nodes have made to the same rows of a parameter matrix (a
// table) into one change. The synchronisation scheme `merge`, a variant of local SGD, uses it
// (merging.h).
//
// The right result lies between the sum and the mean of the changes. If each node has moved a row
// only a little, the changes should add up. If each node has already brought the row close to its
// optimum, they are the same change and should count once. MergePlan::Rule selects the estimate:
//
// - mean: the mean, weighted by each node's number of examples.
// - adagrad: AdaGrad's sum of squared gradients S estimates the curvature. Suppose that a node's
//   training steps added dS to S, and let c = rate * dS / sqrt(S + dS), where `rate` is
//   proportional to the learning rate (see MergePlan::rate). With a constant gradient these steps
//   would cover about c times the distance to the optimum. Since the gradient shrinks on the way,
//   they cover about c / (1 + c) of it. The same formula, applied to the steps of all nodes
//   together, gives the fraction that one process would have covered. The sum of the changes is
//   multiplied by that fraction, and divided by the sum of the nodes' fractions. The nodes' dS are
//   added unscaled. If a row has several parameters, each with its own S, a node's change is
//   weighted by sqrt(S + dS), because AdaGrad's first step is as long for a tiny gradient as for a
//   large one. If the caller provides the curvature (the second derivative of the loss), its
//   product with the node's fraction of all examples replaces dS in the numerator of c.
// - short_sum: for embeddings without AdaGrad's S. A row's changes add up while the Euclidean norm
//   of their sum is at most 1.2. A larger sum is clipped to that norm, or to the largest norm of
//   one node's change if that is more.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/merge_plan.h"
#include "hemiola/core/table_spec.h"

namespace hemiola {

// `plan` holds the rule and its parameters. Throws Error if one of its per-row arrays does not
// match a table's number of rows, if the rule needs AdaGrad sums that the tables lack, or if the
// plan has a curvature for rows other than those that MergeRule::begin() allows.
void check_merge_plan(const MergePlan& plan, std::span<const TableSpec> tables);

// Call begin(), then add() for each node, and then end(). All spans hold the same rows of one
// table, without padding. A row consists of its *values* (parameters), followed by the optimiser's
// state.
class MergeRule {
 public:
  explicit MergeRule(const MergePlan& plan) : plan_(plan) {}

  // `before` holds the rows without the changes. It must stay valid until end(), and only `adagrad`
  // reads its contents. `curvature` has, for each row, the second derivative of the loss over the
  // examples that all nodes have trained on since the row was last merged. It may be given only for
  // rows of one value and one AdaGrad sum.
  void begin(const TableSpec& table, std::span<const float> before,
             std::span<const float> curvature = {});
  // Adds one node's changes. `share` is its fraction of all nodes' examples.
  void add(std::span<const float> changes, float share);
  std::span<const float> end();  // returns the combined change

 private:
  // Computes c for each row into step_ratios_. `shares` is shares_ or all_shares_.
  void compute_step_ratios(const float* changes, const std::vector<float>& shares);
  // Calls f(element of sum_, its index, sqrt(S + dS)) for each value of a row.
  template <class F>
  void for_each_with_adagrad_weight(size_t row, const float* changes, F&& f);

  const MergePlan& plan_;
  // A row has width_ floats: values_ parameters, and then the optimiser's state.
  size_t rows_ = 0, width_ = 0, values_ = 0;
  std::span<const float> before_, curvature_;
  // Used only with a curvature, by row. shares_ is the `share` of the node that is being added, or
  // 0 if that node has not changed the row. all_shares_ is its sum over the nodes so far.
  std::vector<float> shares_, all_shares_;
  std::vector<float> sum_;  // of the changes so far
  // By row. For adagrad, the sum of c / (1 + c) over the nodes; for short_sum, the largest squared
  // norm of one node's change.
  std::vector<float> row_statistic_;
  std::vector<float> step_ratios_;        // by row: c
  bool weights_by_adagrad_ = false;       // changes are weighted by sqrt(S + dS)
  std::vector<float> total_step_ratios_;  // in that case, by row: the sum of c over the nodes
};

}  // namespace hemiola
