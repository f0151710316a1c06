// The inner loops of Gibbs sampling for LDA, compiled once for each instruction set. This header
// must not define inline functions; kernels/vec_kernels.h says why.
#pragma once

#include <cstddef>

namespace hemiola {

// The candidate topics for one token. Entry i has the *mass*, or unnormalised probability,
// (document[topic of i] + alpha[i]) * weight[i], where `document` has the document's token count
// for each topic. Kernels use all arrays up to the next multiple of kPad, where weights must be 0.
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
  // is the mass of choosing none of them. If none is chosen, which rounding can also cause, the
  // result is n or more. Which u gives which entry depends on the instruction set.
  size_t (*draw)(const LdaMasses& masses, const float* document, float rest, float u) = nullptr;
  // weight = (word + beta) * per_token, for n topics. `word` has a word's count in each topic, and
  // `per_token` is 1 / (the topic's tokens + the sum of beta over all words).
  void (*weigh)(float* weight, const float* word, float beta, const float* per_token,
                size_t n) = nullptr;
};

}  // namespace hemiola
