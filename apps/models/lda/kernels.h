// The inner loops of Gibbs sampling, for each instruction set. This header must not define inline
// functions (kernels/vec_kernels.h says why).
#pragma once

#include <cstddef>

namespace hemiola {

// The candidate topics of one token. Entry i has the mass (document[topic of i] + alpha[i]) *
// weight[i]. Arrays are padded to a multiple of kPad, and the weights in the padding must be 0.
struct LdaMasses {
  static constexpr size_t kPad = 8;

  const unsigned* topics = nullptr;  // the topic of each entry; nullptr: entry i is topic i
  const float* alpha = nullptr;      // the Dirichlet prior of each entry's topic
  const float* weight = nullptr;  // the probability of the token's word in that topic; see weigh()
  float* scratch = nullptr;       // one float per entry, for draw()'s running sums of the masses
  size_t n = 0;                   // the number of entries
};

struct LdaKernels {
  // `plain` is the scalar reference for tests, and `baseline` runs on any CPU.
  static const LdaKernels plain, baseline, avx2, avx512;

  // Draws an entry with a probability proportional to its mass, given a uniform u in [0, 1). `rest`
  // is the mass of one more outcome, "no entry". For that outcome, which rounding can also cause,
  // the result is n or more. Which u gives which entry depends on the instruction set.
  size_t (*draw)(const LdaMasses& masses, const float* document, float rest, float u) = nullptr;
  // weight = (word + beta) * per_token, for n topics.
  void (*weigh)(float* weight, const float* word, float beta, const float* per_token,
                size_t n) = nullptr;
};

}  // namespace hemiola
