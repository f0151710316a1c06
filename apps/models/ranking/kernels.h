// The inner loops of the recommender `ranking` (ranking.h), compiled once for each instruction set.
// This header must not define inline functions; kernels/vec_kernels.h says why.
#pragma once

#include <cstddef>

namespace hemiola {

// The largest number of items that one call of score_all() handles.
constexpr size_t kRankedAtOnce = 512;

struct RankingStep {
  size_t factors = 0;  // a row has this many, followed by AdaGrad's sum of squared gradients
  float rate = 0, l2 = 0;
  float first = 0;  // added to that sum before its square root is taken
};

struct RankingKernels {
  static const RankingKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // out[i] = one . rows[i], for n rows.
  void (*score)(const float* one, float* const* rows, size_t n, size_t factors,
                float* out) = nullptr;
  // out[u * kRankedAtOnce + i] = users[u] . items[i], for m users and n <= kRankedAtOnce items;
  // rounding does not depend on u or i. `room` is scratch memory for kRankedAtOnce rows.
  void (*score_all)(float* const* users, size_t m, float* const* items, size_t n, size_t factors,
                    float* room, float* out) = nullptr;
  // How many of n scores are at least `least`.
  size_t (*count)(const float* scores, size_t n, float least) = nullptr;
  // sum += weights[i] * rows[i], for n rows.
  void (*add)(const float* weights, float* const* rows, size_t n, size_t factors,
              float* sum) = nullptr;
  // Computes a gradient step for the rows of the user, the clicked item and the negative item, and
  // adds it to the three rows of `to`, which may be `rows` themselves. `pull` is minus the
  // derivative of the loss with respect to the difference of the scores.
  void (*step)(float* const* rows, float pull, const RankingStep& step, float* const* to) = nullptr;
};

}  // namespace hemiola
