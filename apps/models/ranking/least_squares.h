// Solves for one user's row while the items are fixed, or the other way round. If s is its dot
// product with a fixed row, the loss is
//
//   sum over its clicks of weight * (1 - s)^2  +  unclicked * sum over unclicked rows of s^2
//     +  penalty * |row|^2
//
// With the Gram matrix of the fixed rows, the work grows only with the row's clicks (Hu, Koren,
// Volinsky, ICDM 2008). The minimum is approximated by conjugate gradients (Takacs, Pilaszy, Tikk,
// RecSys 2011).
//
// Thread safety: belongs to one thread.
#pragma once

#include <span>
#include <vector>

namespace hemiola {

class LeastSquares {
 public:
  using Rows = std::span<float* const>;

  LeastSquares(size_t factors, float unclicked, float penalty);
  LeastSquares(const LeastSquares&) = delete;

  // Adds fixed rows to the Gram matrix.
  void add_fixed_rows(Rows fixed_rows);

  struct Solution {
    std::span<const float> change;  // valid until the next call
    float loss;                     // the loss before the change, without the penalty
  };
  // Reaches the minimum if `steps` equals `factors`. Clicks beyond weights.size() have the weight
  // 1.
  // REQUIRES: the rows `clicked` were passed to add_fixed_rows().
  Solution solve(const float* row, Rows clicked, size_t steps, std::span<const float> weights = {});

 private:
  // Sets `gradient` to half the gradient of the loss at `row`, with `wanted` in place of 1 as the
  // target score of a click. Returns the weighted sum of the clicks' scores.
  float gradient_at(const float* row, Rows clicked, std::span<const float> weights, float wanted,
                    std::vector<float>& gradient) const;

  const size_t factors_;
  const float unclicked_, penalty_;
  std::vector<float> gram_;  // unclicked * the Gram matrix, plus the penalty on the diagonal
  std::vector<float*> gram_rows_;
  // The conjugate gradient method's solution, residual, search direction, and matrix * direction.
  std::vector<float> change_, gradient_, direction_, curvature_;
};

}  // namespace hemiola
