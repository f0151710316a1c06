// Combines several nodes' changes to the same rows, for the scheme `merge` (merging.h).
//
// Small changes should add up. If each node has already brought a row close to its optimum, they
// are the same change and should count once. MergePlan::Rule selects the estimate:
//
// - mean: the mean, weighted by each node's number of examples.
// - adagrad: if a node added dS to AdaGrad's sum S, let c = MergePlan::rate * dS / sqrt(S + dS).
//   Its steps cover about c / (1 + c) of the distance to the optimum. The sum of the changes is
//   multiplied by this fraction for all nodes' steps together, and divided by the sum of the nodes'
//   own fractions. The dS are added unscaled. In a row with several S, a node's change is weighted
//   by sqrt(S + dS), because AdaGrad's first step is as long for a tiny gradient as for a large
//   one. A given curvature, times the node's share of the examples, replaces dS in c's numerator.
// - short_sum: for embeddings without S. The sum of a row's changes is clipped to the norm 1.2, or
//   to the largest norm of one node's change if that is more.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/merge_plan.h"
#include "hemiola/core/table_spec.h"

namespace hemiola {

// Throws Error if the plan's per-row arrays do not match the tables, if its rule needs AdaGrad sums
// that they lack, or if it has a curvature that MergeRule::begin() does not allow.
void check_merge_plan(const MergePlan& plan, std::span<const TableSpec> tables);

// A node's fraction of all nodes' examples since each row was last merged.
struct RowShares {
  std::span<const float> of_list;
  std::span<const uint32_t> list_of_row;  // indices in `of_list`

  float operator[](size_t row) const { return of_list[list_of_row[row]]; }
};

// Call begin(), then add() for each node, and then end(). All spans hold the same rows of one
// table, with their optimiser state and without padding.
class MergeRule {
 public:
  explicit MergeRule(const MergePlan& plan) : plan_(plan) {}

  // `before` holds the rows without the changes. It must stay valid until end(), and only `adagrad`
  // reads its contents. `curvature` has, for each row, the second derivative of the loss over the
  // examples that all nodes have trained on since the row was last merged. It may be given only for
  // rows with one AdaGrad sum.
  void begin(const TableSpec& table, std::span<const float> before,
             std::span<const float> curvature = {});
  void add(std::span<const float> changes, RowShares shares);  // one node's
  std::span<const float> end();                                // returns the combined change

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
  // Used only with a curvature, by row. shares_ is the share of the node that is being added, or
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
