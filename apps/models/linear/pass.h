// How one worker computes the scores (weights . features + bias) of sparse examples in a linear
// model, and updates their weights.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/memory/latches.h"
#include "models/linear/fetch.h"
#include "models/linear/kernels.h"

namespace hemiola {

class LinearPass {
 public:
  // `longest` is the number of entries (non-zero features) in the longest example. `penalty` has a
  // factor on the L1 and L2 penalties of each feature, or is empty.
  LinearPass(const LinearKernels& kernels, const LinearStep& step, const SparseSpans& data,
             std::span<const float> penalty, size_t longest);

  struct Rows {
    RowPlaces places;  // the addresses of the weight rows; a feature has one row
    float* bias = nullptr;
  };

  // For each entry of the example, `numbers` has the index of its weight row in `rows`.
  void prefetch(uint32_t example, const uint32_t* numbers, const Rows& rows) const;
  float score(uint32_t example, const uint32_t* numbers, const Rows& rows);
  // Updates the weights for the example last scored; `slope` is the derivative of its loss with
  // respect to the score. Changes by other threads are not lost if the latches (the locks of single
  // rows) are in use.
  void learn(float slope, const Rows& rows, Latches& latches);

  // How many examples ahead to prefetch rows.
  size_t ahead() const { return ahead_; }

 private:
  size_t entries(uint32_t example) const {
    return data_.offset[example + 1] - data_.offset[example];
  }

  const LinearKernels& kernels_;
  LinearStep step_;
  const SparseSpans& data_;
  std::span<const float> penalty_;
  size_t ahead_;
  std::vector<float> buffer_;
  LinearEntries at_;  // scratch arrays for one example, which point into buffer_
  std::vector<float> example_penalty_;
  LinearExample example_;  // the example last scored
};

}  // namespace hemiola
