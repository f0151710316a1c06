// The inner loops of ranking, for each instruction set. No inline functions here, see
// kernels/vec_kernels.h.
#pragma once

#include <cstddef>

namespace hemiola {

struct RankingKernels {
  static const RankingKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // out[i] = one . rows[i], for n rows.
  void (*score)(const float* one, float* const* rows, size_t n, size_t factors,
                float* out) = nullptr;
  // sum += weights[i] * rows[i], for n rows.
  void (*add)(const float* weights, float* const* rows, size_t n, size_t factors,
              float* sum) = nullptr;
};

}  // namespace hemiola
