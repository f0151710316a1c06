// Scores the sparse examples of a linear model and updates their weights, for one worker.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/memory/latches.h"
#include "models/linear/fetch.h"
#include "models/linear/kernels.h"

namespace hemiola {

class LinearPass {
 public:
  // `longest` is the most entries in one example. `penalty` is empty, or has for each feature a
  // factor on its penalties.
  LinearPass(const LinearKernels& kernels, const LinearStep& step, const SparseSpans& data,
             std::span<const float> penalty, size_t longest);

  struct Rows {
    RowPlaces places;
    float* bias = nullptr;
  };

  // `numbers` has the index in `rows.places` of each of the example's entries.
  void prefetch(uint32_t example, const uint32_t* numbers, const Rows& rows) const;
  float score(uint32_t example, const uint32_t* numbers, const Rows& rows);
  // Updates the weights for the example last scored; `slope` is the derivative of its loss. Unless
  // latches.needed(), concurrent changes by other threads can be lost.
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
  LinearEntries at_;                    // scratch arrays for one example, which point into buffer_
  std::vector<float> example_penalty_;  // the factors of `penalty_` for the entries of one example
  LinearExample example_;               // the example last scored
};

}  // namespace hemiola
