// One step of alternating least squares on clicks (implicit feedback). It finds the best row
// (embedding) for a user while the rows of all items are fixed, or the other way round. A user's
// clicks are the items that they clicked, and an item's clicks are the users who clicked it. Each
// fixed row has a score s, which is its dot product with the row being solved for. The loss of that
// row is
//
//   sum over its clicks of weight * (1 - s)^2  +  unclicked * sum over unclicked rows of s^2
//     +  penalty * |row|^2
//
// The sum over all fixed rows is computed from the sum of their outer products (the Gram matrix),
// so the work for one row grows only with its clicks: Hu, Koren, Volinsky, Collaborative Filtering
// for Implicit Feedback Datasets (ICDM 2008). The minimum is approximated with the conjugate
// gradient method, of which training takes three steps: Takacs, Pilaszy, Tikk, Applications of the
// Conjugate Gradient Method for Implicit Feedback Collaborative Filtering (RecSys 2011).
//
// Thread safety: an object must be used by only one thread.
#pragma once

#include <span>
#include <vector>

namespace hemiola {

class LeastSquares {
 public:
  using Rows = std::span<float* const>;

  // `factors` is the length of a row. `unclicked` is the weight of a user-item pair without a
  // click, and `penalty` that of the L2 penalty, as in the loss above.
  LeastSquares(size_t factors, float unclicked, float penalty);
  LeastSquares(const LeastSquares&) = delete;

  // Adds fixed rows to the Gram matrix.
  void add_fixed_rows(Rows fixed_rows);

  struct Solution {
    std::span<const float> change;  // valid until the next call
    float loss;                     // the loss before the change, without the penalty
  };
  // Returns the change of `row` after `steps` conjugate gradient steps; it reaches the minimum if
  // `steps` equals `factors`. `clicked` holds the fixed rows of its clicks. The first
  // weights.size() clicks have these `weights`, and the remaining ones have the weight 1.
  // REQUIRES: the rows `clicked` were passed to add_fixed_rows().
  Solution solve(const float* row, Rows clicked, size_t steps, std::span<const float> weights = {});

 private:
  // Sets `gradient` to half the gradient of the loss at `row`, with `wanted` in place of 1 as the
  // target score of a click. Returns the weighted sum of the clicks' scores.
  float gradient_at(const float* row, Rows clicked, std::span<const float> weights, float wanted,
                    std::vector<float>& gradient) const;

  const size_t factors_;
  const float unclicked_, penalty_;
  std::vector<float> gram_;        // unclicked * the Gram matrix, plus the penalty on the diagonal
  std::vector<float*> gram_rows_;  // pointers to the rows of gram_
  // The conjugate gradient method's solution, residual, search direction, and matrix * direction.
  std::vector<float> change_, gradient_, direction_, curvature_;
};

}  // namespace hemiola
