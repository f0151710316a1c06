// The inner loop of skip-gram with negative sampling, for each instruction set. x is an input row
// and y an output row. This header must not define inline functions (kernels/vec_kernels.h).
#pragma once

#include "hemiola/unstable/kernels/row_places.h"

namespace hemiola {

// Group g trains the next counts[g] words of `inputs` against the `width` words from outputs[g *
// width] on: the positive one, then the negatives. A negative equal to the positive word is
// skipped. A word is given as the index of its row in a RowPlaces.
struct Word2VecGroups {
  const unsigned* inputs = nullptr;
  const unsigned* outputs = nullptr;
  const unsigned* counts = nullptr;  // null: one input row in each group
  size_t size = 0;                   // the number of groups
  size_t width = 0;                  // REQUIRES: 1 .. kWord2VecMaxWidth
};

inline constexpr size_t kWord2VecMaxWidth = 64;

struct Word2VecStep {
  size_t dim = 0;
  float rate = 0;
};

struct Word2VecKernels {
  // The versions: `plain` is a scalar reference for tests, and `baseline` runs on any processor.
  static const Word2VecKernels plain, baseline, avx2, avx512;

  // Takes a step for each input row in turn, and returns the sum of the losses before their steps.
  // Other threads may change the same rows, at the risk of lost updates.
  double (*train)(const Word2VecGroups& groups, const RowPlaces& input, const RowPlaces& output,
                  const Word2VecStep& step) = nullptr;

  // Sets gains[j] = -rate * d loss / d (x.y_j) for the `rows` y_j of the words `outputs`, and
  // returns the loss. It changes no row.
  double (*gains)(const float* x, const float* const* rows, const unsigned* outputs, size_t width,
                  const Word2VecStep& step, float* gains) = nullptr;

  // products[j] = x.y_j for the n rows y_j = ys + j * stride.
  void (*dots)(const float* x, const float* ys, size_t stride, size_t n, size_t dim,
               float* products) = nullptr;
};

}  // namespace hemiola
