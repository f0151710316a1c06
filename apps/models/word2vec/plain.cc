// Scalar reference versions of the word2vec kernels, against which the tests check simd.cc. They
// follow equation 4 of the paper by Mikolov et al. that word2vec.h cites.
#include <cmath>

#include "models/word2vec/kernels.h"

namespace hemiola {
namespace {

double gains_of(const float* x, const float* const* rows, const unsigned* outputs, size_t width,
                const Word2VecStep& step, float* gains) {
  double loss = 0;
  for (size_t j = 0; j < width; ++j) {
    gains[j] = 0;
    if (j > 0 && outputs[j] == outputs[0]) continue;
    double z = 0;
    for (size_t c = 0; c < step.dim; ++c) z += static_cast<double>(x[c]) * rows[j][c];
    const double label = j == 0 ? 1 : 0;
    const double probability = 1 / (1 + std::exp(-z));
    gains[j] = static_cast<float>(step.rate * (label - probability));
    loss += std::log1p(std::exp(j == 0 ? -z : z));
  }
  return loss;
}

void update_rows(float* x, float* const* rows, size_t width, const float* gains, size_t dim) {
  for (size_t c = 0; c < dim; ++c) {
    const float before = x[c];
    for (size_t j = 0; j < width; ++j) {
      x[c] += gains[j] * rows[j][c];
      rows[j][c] += gains[j] * before;
    }
  }
}

double train(const Word2VecGroups& groups, const RowPlaces& input, const RowPlaces& output,
             const Word2VecStep& step) {
  double loss = 0;
  size_t pair = 0;
  float* rows[kWord2VecMaxWidth];
  float gains[kWord2VecMaxWidth];
  for (size_t g = 0; g < groups.size; ++g) {
    const unsigned* outputs = groups.outputs + g * groups.width;
    for (size_t j = 0; j < groups.width; ++j) {
      rows[j] = output[outputs[j]];
    }
    for (size_t i = 0; i < (groups.counts ? groups.counts[g] : 1); ++i, ++pair) {
      float* x = input[groups.inputs[pair]];
      loss += gains_of(x, rows, outputs, groups.width, step, gains);
      update_rows(x, rows, groups.width, gains, step.dim);
    }
  }
  return loss;
}

void dots(const float* x, const float* ys, size_t stride, size_t n, size_t dim, float* products) {
  for (size_t j = 0; j < n; ++j) {
    products[j] = 0;
    for (size_t c = 0; c < dim; ++c) products[j] += x[c] * ys[j * stride + c];
  }
}

constexpr Word2VecKernels kPlainWord2Vec = {train, gains_of, dots};

}  // namespace

constinit const Word2VecKernels Word2VecKernels::plain = kPlainWord2Vec;

}  // namespace hemiola
