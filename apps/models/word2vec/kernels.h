// The inner loop of skip-gram with negative sampling, compiled once for each instruction set. This
// header must not define inline functions; kernels/vec_kernels.h says why. A *row* is a word's
// input vector x or its output vector y.
#pragma once

#include "hemiola/kernels/row_places.h"

namespace hemiola {

// Groups of training pairs (input word, output word) that share their output rows. Group g has the
// next counts[g] rows of `inputs`, and outputs[g * width ..]: the positive word, then width - 1
// negative samples. A sample equal to the positive is skipped. If RowPlaces::at is set, at[i] is
// the row of inputs[i] or outputs[i].
struct Word2VecGroups {
  const unsigned* inputs = nullptr;
  const unsigned* outputs = nullptr;
  const unsigned* counts = nullptr;  // null: one input row in each group
  size_t size = 0;                   // the number of groups
  size_t width = 0;                  // REQUIRES: 1 .. kWord2VecWidest
};

inline constexpr size_t kWord2VecWidest = 64;

struct Word2VecStep {
  size_t dim = 0;
  float rate = 0;
};

struct Word2VecKernels {
  static const Word2VecKernels plain, baseline, avx2, avx512;  // kernels/vec.h

  // A gradient step for each input row in turn, on it and all output rows of its group. Returns the
  // loss before the steps: -log sigmoid(x.y) for the positive word, and -log sigmoid(-x.y) for
  // negative samples. Other threads may change the same rows; then single floats of their changes
  // or ours may be lost.
  double (*train)(const Word2VecGroups& groups, const RowPlaces& input, const RowPlaces& output,
                  const Word2VecStep& step) = nullptr;

  // Computes the steps of one pair without changing rows. gains[j] = -rate * d loss / d (x.y_j).
  // Returns the loss. `rows`: pointers to the `width` output rows.
  double (*gains)(const float* x, const float* const* rows, const unsigned* outputs, size_t width,
                  const Word2VecStep& step, float* gains) = nullptr;

  // Updates an output row, and collects its effect on x: change += gain * y, then y += gain * x.
  void (*trade)(float* y, const float* x, float* change, float gain, size_t dim) = nullptr;

  // products[j] = x.y_j for rows y_j = ys + j * stride.
  void (*dots)(const float* x, const float* ys, size_t stride, size_t n, size_t dim,
               float* products) = nullptr;
};

}  // namespace hemiola
