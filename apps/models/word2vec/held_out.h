// The loss of word vectors on sentences that nobody has trained on.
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
  // `windows`: of these sentences. Each pair of words is set against draws from `negatives`, always
  // the same ones.
  HeldOutText(Word2VecWindows windows, const SamplerSpec& negatives, uint32_t draws, uint32_t dim,
              uint64_t seed, const Word2VecKernels& kernels);

  // At most 100,000 words are measured. 0: there are none.
  uint32_t parts() const;
  static constexpr size_t kSums = 2;  // the loss, and the words that it is of
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const;

 private:
  const Word2VecWindows windows_;
  const Distribution negatives_;
  const uint32_t draws_, dim_;
  const uint64_t seed_;
  const Word2VecKernels& kernels_;
};

}  // namespace hemiola
