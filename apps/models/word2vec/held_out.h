// Computes word2vec's training loss on held-out sentences.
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
  // Each pair of words gets `draws` negatives, which `seed` makes the same in every evaluation.
  HeldOutText(Word2VecWindows windows, const SamplerSpec& negatives, uint32_t draws, uint32_t dim,
              uint64_t seed, const Word2VecKernels& kernels);

  // The evaluation covers at most 100,000 words, in parts of 5,000.
  uint32_t parts() const;
  // The summed loss, and the number of words, including frequent ones that were dropped at random.
  static constexpr size_t kSums = 2;
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const;

 private:
  const Word2VecWindows windows_;
  const Distribution negatives_;
  const uint32_t draws_, dim_;
  const uint64_t seed_;
  const Word2VecKernels& kernels_;
};

}  // namespace hemiola
