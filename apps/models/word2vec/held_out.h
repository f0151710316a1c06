// Evaluates word2vec vectors on held-out sentences, with the same loss as in training (skip-gram
// with negative sampling).
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/distribution.h"
#include "hemiola/core/parameters.h"
#include "models/word2vec/kernels.h"
#include "models/word2vec/windows.h"

namespace hemiola {

class HeldOutText {
 public:
  // `windows` yields the context windows of the held-out sentences, and `negatives` is the
  // distribution of negative samples. Each pair of a word and a word in its window gets `draws`
  // negative samples, which `seed` makes the same in every evaluation. `dim` is the length of a
  // word vector, and `kernels` has the numeric routine that computes the loss.
  HeldOutText(Word2VecWindows windows, const SamplerSpec& negatives, uint32_t draws, uint32_t dim,
              uint64_t seed, const Word2VecKernels& kernels);

  // The evaluation covers at most 100,000 words, in parts of 5,000 that are divided among the
  // workers. Returns the number of parts.
  uint32_t parts() const;
  // The summed loss, and the number of words, including frequent ones that were dropped at random.
  static constexpr size_t kSums = 2;
  // Adds the kSums statistics of one part to `sums`. `params` gives access to the word vectors.
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const;

 private:
  const Word2VecWindows windows_;
  const Distribution negatives_;
  const uint32_t draws_, dim_;
  const uint64_t seed_;
  const Word2VecKernels& kernels_;
};

}  // namespace hemiola
