// The inner loops of Gibbs sampling, for each instruction set. No inline functions here, see
// kernels/vec_kernels.h.
#pragma once

#include <cstddef>

namespace hemiola {

// Entry i has the *mass*, or unnormalised probability, (document[topic of i] + alpha[i]) *
// weight[i]. Kernels use all arrays up to the next multiple of kPad, where weights must be 0.
struct LdaMasses {
  static constexpr size_t kPad = 8;

  const unsigned* topics = nullptr;  // nullptr: entry i is topic i
  const float* alpha = nullptr;
  const float* weight = nullptr;
  float* scratch = nullptr;
  size_t n = 0;
};

struct LdaKernels {
  static const LdaKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // Draws an entry with a probability proportional to its mass, given a uniform u in [0, 1). `rest`
  // is the mass of choosing none of them. The result is then n or more, as it also is when rounding
  // leaves a gap. Which u gives which entry depends on the instruction set.
  size_t (*draw)(const LdaMasses& masses, const float* document, float rest, float u) = nullptr;
  // weight = (word + beta) * per_token
  void (*weigh)(float* weight, const float* word, float beta, const float* per_token,
                size_t n) = nullptr;
};

}  // namespace hemiola
