// The inner loops of Gibbs sampling for the topic model LDA (latent Dirichlet allocation), compiled
// once for each instruction set. This header must not define inline functions, because the linker
// might keep a version with instructions that the machine lacks (kernels/vec_kernels.h).
#pragma once

#include <cstddef>

namespace hemiola {

// The candidate topics for one token (an occurrence of a word). Entry i has the *mass*, or
// unnormalised probability, (document[topic of i] + alpha[i]) * weight[i], where `document` has the
// document's token count for each topic. The kernels access each array up to n rounded up to a
// multiple of kPad, and the weights in that padding must be 0.
struct LdaMasses {
  static constexpr size_t kPad = 8;

  const unsigned* topics = nullptr;  // the topic of each entry; nullptr: entry i is topic i
  const float* alpha = nullptr;      // the Dirichlet prior of each entry's topic
  const float* weight = nullptr;  // the probability of the token's word in that topic; see weigh()
  float* scratch = nullptr;       // one float per entry, for draw()'s running sums of the masses
  size_t n = 0;                   // the number of entries
};

struct LdaKernels {
  // The versions, of which kernels/vec.h selects one. `plain` is the scalar reference for tests,
  // and `baseline` runs on any CPU.
  static const LdaKernels plain, baseline, avx2, avx512;

  // Draws an entry with a probability proportional to its mass, given a uniform u in [0, 1). `rest`
  // is the mass of one more outcome, "no entry". For that outcome, which rounding can also cause,
  // the result is n or more. Which u gives which entry depends on the instruction set.
  size_t (*draw)(const LdaMasses& masses, const float* document, float rest, float u) = nullptr;
  // weight = (word + beta) * per_token, for n topics. `word` has a word's count in each topic,
  // `beta` is the Dirichlet prior of words, and `per_token` is 1 / (the topic's tokens + the sum of
  // beta over all words).
  void (*weigh)(float* weight, const float* word, float beta, const float* per_token,
                size_t n) = nullptr;
};

}  // namespace hemiola
