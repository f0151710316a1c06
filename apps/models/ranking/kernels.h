// The inner loops of the model `ranking`, for each instruction set. This header must not define
// inline functions (kernels/vec_kernels.h says why).
#pragma once

#include <cstddef>

namespace hemiola {

constexpr size_t kRankedAtOnce = 512;

struct RankingStep {
  // A row's factors are followed by AdaGrad's sum, to which a step adds their mean squared
  // gradient.
  size_t factors = 0;
  float rate = 0, l2 = 0;
  float initial_adagrad_sum = 0;  // added to AdaGrad's sum before its square root is taken
};

struct RankingKernels {
  // `plain` is the scalar reference for tests, and `baseline` is for processors without AVX2.
  static const RankingKernels plain, baseline, avx2, avx512;

  // out[i] = one . rows[i], for n rows. `one` is a single vector of factors.
  void (*score)(const float* one, float* const* rows, size_t n, size_t factors,
                float* out) = nullptr;
  // out[u * kRankedAtOnce + i] = users[u] . items[i], for m users and n <= kRankedAtOnce items. The
  // rounding of a score does not depend on the positions u and i. `scratch` has room for
  // kRankedAtOnce * factors floats.
  void (*score_all)(float* const* users, size_t m, float* const* items, size_t n, size_t factors,
                    float* scratch, float* out) = nullptr;
  size_t (*count)(const float* scores, size_t n, float least) = nullptr;
  // sum += weights[i] * rows[i], for n rows.
  void (*add)(const float* weights, float* const* rows, size_t n, size_t factors,
              float* sum) = nullptr;
  // `rows` are those of a user, a clicked item and a negative. Adds their gradient step to `to`,
  // which may be `rows`. `pull` is -dL/dx, where x is the clicked item's score minus the
  // negative's.
  void (*step)(float* const* rows, float pull, const RankingStep& step, float* const* to) = nullptr;
};

}  // namespace hemiola
