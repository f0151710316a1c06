// The inner loop of skip-gram with negative sampling, compiled once for each instruction set. This
// header must not define inline functions, because the linker might keep a version that the
// processor cannot run (kernels/vec_kernels.h). A *row* is a word's input vector x or its output
// vector y, and x.y is their dot product.
#pragma once

#include "hemiola/kernels/row_places.h"

namespace hemiola {

// Training examples in groups. Each input word of a group is trained against the same `width`
// output words: the positive word, which occurs near it in the text, then width - 1 negative
// samples. A sample equal to the positive word is skipped. `inputs` and `outputs` hold word
// indices. Group g has the next counts[g] entries of `inputs`, and the `width` entries from
// outputs[g * width] on.
//
// A RowPlaces gives the addresses of rows. It is either an array that is indexed by word, or a list
// of pointers `at`, in which at[i] is the row of inputs[i] or outputs[i].
struct Word2VecGroups {
  const unsigned* inputs = nullptr;
  const unsigned* outputs = nullptr;
  const unsigned* counts = nullptr;  // null: one input row in each group
  size_t size = 0;                   // the number of groups
  size_t width = 0;                  // REQUIRES: 1 .. kWord2VecMaxWidth
};

inline constexpr size_t kWord2VecMaxWidth = 64;

struct Word2VecStep {
  size_t dim = 0;  // the number of floats in a row
  float rate = 0;  // the learning rate
};

struct Word2VecKernels {
  // The versions: `plain` is a scalar reference for tests, and `baseline` runs on any processor.
  static const Word2VecKernels plain, baseline, avx2, avx512;

  // Takes a gradient step for each input row in turn. The step updates that row and all output rows
  // of its group. Returns the sum of the losses, each taken just before its step: -log sigmoid(x.y)
  // for the positive word, and -log sigmoid(-x.y) for negative samples. Other threads may change
  // the same rows without locks, so some updates of individual floats may be lost.
  double (*train)(const Word2VecGroups& groups, const RowPlaces& input, const RowPlaces& output,
                  const Word2VecStep& step) = nullptr;

  // Computes the factors of the gradient step for one input row x, without changing any row:
  // gains[j] = -rate * d loss / d (x.y_j). Returns the loss. `rows` points to the `width` output
  // rows y_j, and `outputs` lists their words.
  double (*gains)(const float* x, const float* const* rows, const unsigned* outputs, size_t width,
                  const Word2VecStep& step, float* gains) = nullptr;

  // Applies one of those factors. It updates the output row y, and adds to `change` the update that
  // the caller has to apply to x: change += gain * y, then y += gain * x.
  void (*update_output_row)(float* y, const float* x, float* change, float gain,
                            size_t dim) = nullptr;

  // products[j] = x.y_j for the n rows y_j = ys + j * stride.
  void (*dots)(const float* x, const float* ys, size_t stride, size_t n, size_t dim,
               float* products) = nullptr;
};

}  // namespace hemiola
