// Scalar reference versions of the linear models' kernels, against which the tests check simd.cc.
#include <cmath>

#include "models/linear/kernels.h"

namespace hemiola {
namespace {

void prefetch(const unsigned*, size_t, const RowPlaces&) {}

float read_and_score(const LinearExample& example, const RowPlaces& rows, const LinearStep& step,
                     const LinearEntries& e) {
  double score = 0;
  for (size_t i = 0; i <= example.n; ++i) {
    const bool bias = i == example.n;
    const float* row = bias ? example.bias : rows[example.index[i]];
    e.x[i] = bias || !example.value ? 1 : example.value[i];
    e.penalty[i] = bias || !example.penalty ? 0 : example.penalty[i];
    e.weight[i] = row[0];
    e.squares[i] = step.adagrad ? row[1] : 0;
    score += static_cast<double>(e.x[i]) * row[0];
  }
  return static_cast<float>(score);
}

void compute_update(size_t n, float slope, const LinearStep& step, const LinearEntries& e) {
  float h = 0;
  for (size_t i = 0; step.implicit && i <= n; ++i) {
    const float g = slope * e.x[i];
    h += step.rate * e.x[i] / std::sqrt(e.squares[i] + g * g) * e.x[i];
  }
  const float example_rate = step.rate / (1 + h);
  for (size_t i = 0; i <= n; ++i) {
    const float g = slope * e.x[i];
    e.new_squares[i] = e.squares[i] + g * g;
    const float rate = step.adagrad ? example_rate / std::sqrt(e.new_squares[i]) : example_rate;
    const float w = e.weight[i] - rate * g;
    const float threshold = rate * e.penalty[i] * step.l1;
    const float shrunk = std::abs(w) <= threshold ? 0 : w > 0 ? w - threshold : w + threshold;
    e.new_weight[i] = shrunk / (1 + rate * e.penalty[i] * step.l2);
  }
}

void write_back(const LinearExample& example, const RowPlaces& rows, const LinearStep& step,
                const LinearEntries& e) {
  for (size_t i = 0; i <= example.n; ++i) {
    float* row = i == example.n ? example.bias : rows[example.index[i]];
    row[0] = e.new_weight[i];
    if (step.adagrad) row[1] = e.new_squares[i];
  }
}

constexpr LinearKernels kPlainLinear = {prefetch, read_and_score, compute_update, write_back};

}  // namespace

constinit const LinearKernels LinearKernels::plain = kPlainLinear;

}  // namespace hemiola
