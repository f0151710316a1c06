#include "models/linear/pass.h"

#include <algorithm>

namespace hemiola {

LinearPass::LinearPass(const LinearKernels& kernels, const LinearStep& step,
                       const SparseSpans& data, std::span<const float> penalty, size_t longest)
    : kernels_(kernels), step_(step), data_(data), penalty_(penalty) {
  constexpr size_t kRowsInFlight = 64;
  const size_t mean_entries = data.index.size() / std::max<size_t>(1, data.rows()) + 1;
  ahead_ = std::max<size_t>(1, kRowsInFlight / mean_entries);
  const size_t padded_length = (longest + kLinearPadding) / kLinearPadding * kLinearPadding;
  buffer_.resize(6 * padded_length);
  float* b = buffer_.data();
  at_ = {b,
         b + padded_length,
         b + 2 * padded_length,
         b + 3 * padded_length,
         b + 4 * padded_length,
         b + 5 * padded_length};
  if (!penalty_.empty()) example_penalty_.resize(longest);
}

void LinearPass::prefetch(uint32_t example, const uint32_t* numbers, const Rows& rows) const {
  const size_t n = entries(example);
  kernels_.prefetch(numbers, n, rows.places);
  if (penalty_.empty()) return;
  const uint32_t* features = data_.index.data() + data_.offset[example];
  for (size_t i = 0; i < n; ++i) __builtin_prefetch(&penalty_[features[i]]);
}

float LinearPass::score(uint32_t example, const uint32_t* numbers, const Rows& rows) {
  const uint64_t begin = data_.offset[example];
  example_ = {numbers, data_.value.empty() ? nullptr : data_.value.data() + begin, nullptr,
              entries(example), rows.bias};
  if (!penalty_.empty()) {
    const uint32_t* features = data_.index.data() + begin;
    for (size_t i = 0; i < example_.n; ++i) example_penalty_[i] = penalty_[features[i]];
    example_.penalty = example_penalty_.data();
  }
  return kernels_.read_and_score(example_, rows.places, step_, at_);
}

void LinearPass::learn(float slope, const Rows& rows, Latches& latches) {
  const size_t n = example_.n;
  kernels_.compute_update(n, slope, step_, at_);
  if (!latches.needed()) return kernels_.write_back(example_, rows.places, step_, at_);
  for (size_t i = 0; i <= n; ++i) {
    float* row = i == n ? rows.bias : rows.places[example_.index[i]];
    LatchGuard guard(latches, row);
    row[0] += at_.new_weight[i] - at_.weight[i];
    if (step_.adagrad) row[1] += at_.new_squares[i] - at_.squares[i];
  }
}

}  // namespace hemiola
