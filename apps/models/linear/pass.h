// How one worker computes the scores (the dot product of weights and features, plus a bias) of
// sparse examples in a linear model, and updates their weights, during a pass over the data. Each
// feature has a *row* of parameters, which holds its weight and, with AdaGrad, the sum of its
// squared gradients.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/memory/latches.h"
#include "models/linear/fetch.h"
#include "models/linear/kernels.h"

namespace hemiola {

class LinearPass {
 public:
  // `kernels` are the inner loops for this CPU, `step` has the learning rate and the strengths of
  // the penalties, and `data` has the examples. `longest` is the number of entries (non-zero
  // features) in the longest example. `penalty` is empty, or has for each feature a factor by which
  // its L1 and L2 penalties are multiplied.
  LinearPass(const LinearKernels& kernels, const LinearStep& step, const SparseSpans& data,
             std::span<const float> penalty, size_t longest);

  struct Rows {
    RowPlaces places;       // the addresses of the weight rows; a feature has one row
    float* bias = nullptr;  // the row of the bias
  };

  // For each entry of the example, `numbers` has the index of that feature's row in `rows.places`.
  // prefetch() loads these rows into the CPU cache.
  void prefetch(uint32_t example, const uint32_t* numbers, const Rows& rows) const;
  float score(uint32_t example, const uint32_t* numbers, const Rows& rows);
  // Updates the weights for the example last scored; `slope` is the derivative of its loss with
  // respect to the score. If latches.needed() is true, each row is updated under one of these spin
  // locks. Otherwise there is no locking, and concurrent changes by other threads can be lost.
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
