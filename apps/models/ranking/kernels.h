// The inner loops of the recommender `ranking` (ranking.h), which learns from clicks which items a
// user prefers. Each user and each item has a *row* of floats that begins with its embedding, whose
// values are called *factors*. The score of an item for a user is the dot product of their factors,
// written a . b below.
//
// The loops are compiled once for each instruction set. This header must not define inline
// functions, because the linker might keep a copy with instructions that the machine lacks.
// kernels/vec_kernels.h has the same rule.
#pragma once

#include <cstddef>

namespace hemiola {

// The largest number of items that one call of score_all() handles.
constexpr size_t kRankedAtOnce = 512;

// The hyperparameters of a gradient step.
struct RankingStep {
  // The number of factors per row. They are followed by one float, AdaGrad's sum for the whole
  // row, to which each step adds the mean of the squared gradients of the factors.
  size_t factors = 0;
  float rate = 0, l2 = 0;         // the learning rate, and the weight of the L2 penalty
  float initial_adagrad_sum = 0;  // added to AdaGrad's sum before its square root is taken
};

struct RankingKernels {
  // `plain` is a scalar reference for tests, and `baseline` is for processors without AVX2.
  // kernels/vec.h selects an implementation.
  static const RankingKernels plain, baseline, avx2, avx512;

  // out[i] = one . rows[i], for n rows. `one` is a single vector of factors.
  void (*score)(const float* one, float* const* rows, size_t n, size_t factors,
                float* out) = nullptr;
  // out[u * kRankedAtOnce + i] = users[u] . items[i], for m users and n <= kRankedAtOnce items. The
  // rounding of a score does not depend on the positions u and i. `scratch` has room for
  // kRankedAtOnce * factors floats.
  void (*score_all)(float* const* users, size_t m, float* const* items, size_t n, size_t factors,
                    float* scratch, float* out) = nullptr;
  // How many of n scores are at least `least`.
  size_t (*count)(const float* scores, size_t n, float least) = nullptr;
  // sum += weights[i] * rows[i], for n rows.
  void (*add)(const float* weights, float* const* rows, size_t n, size_t factors,
              float* sum) = nullptr;
  // Computes a gradient step for the three `rows`, which are those of a user, a clicked item and a
  // negative sample (an item that should rank lower). Adds the step to the three rows of `to`,
  // which may be `rows` themselves. `pull` is -dL/dx, where L is the loss and x is the clicked
  // item's score minus the negative sample's score.
  void (*step)(float* const* rows, float pull, const RankingStep& step, float* const* to) = nullptr;
};

}  // namespace hemiola
