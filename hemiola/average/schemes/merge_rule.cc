#include "hemiola/average/schemes/merge_rule.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

// An empirical factor on c (merge_rule.h), which is needed because examples also pull a row in
// other directions. With 0.05 training oscillates, and with 0.6 the model learns less.
constexpr float kStepFactor = 0.2F;

// The norm to which short_sum clips. Word vectors have norms of 2 to 4. With a limit of 0.3 they
// learn less, and with a limit of 2 they oscillate.
constexpr float kMaxSumNorm = 1.2F;

constexpr size_t kSampledSums = 16;  // this many of a row's AdaGrad sums suffice to estimate c
constexpr float kTiny = 1e-30F;

}  // namespace

void check_merge_plan(const MergePlan& plan, std::span<const TableSpec> tables) {
  const auto check_size = [](const char* field, size_t size, const TableSpec& table) {
    if (size == 0 || size == table.rows) return;
    throw Error(
        fmt::format("MergePlan::{} has {} elements for table `{}`; it needs one for each of the {} "
                    "rows, or none",
                    field, size, table.name, table.rows));
  };
  if (!plan.times.empty() && plan.times.size() != tables.size()) {
    throw Error(fmt::format(
        "MergePlan::times has {} vectors; it needs one for each of the {} tables, or none",
        plan.times.size(), tables.size()));
  }
  for (size_t t = 0; t < tables.size(); ++t) {
    const TableSpec& table = tables[t];
    if (!plan.times.empty()) check_size("times", plan.times[t].size(), table);
    if (plan.rule == MergePlan::Rule::adagrad && table.values() == table.row_length) {
      throw Error(
          fmt::format("the merge rule `adagrad` needs AdaGrad's sums, but table `{}` has no state "
                      "columns; use the rule `mean`",
                      table.name));
    }
  }
  if (tables.empty()) return;
  check_size("mean_example", plan.mean_example.size(), tables[0]);
  check_size("curvature", plan.curvature.size(), tables[0]);
  if (!plan.curvature.empty() && tables[0].row_length != tables[0].values() + 1) {
    throw Error(
        fmt::format("MergePlan::curvature needs rows with one AdaGrad sum, which table `{}` "
                    "does not have; leave it empty",
                    tables[0].name));
  }
}

void MergeRule::begin(const TableSpec& table, std::span<const float> before,
                      std::span<const float> curvature) {
  width_ = table.row_length, values_ = table.values(), rows_ = before.size() / width_;
  before_ = before, curvature_ = curvature;
  shares_.resize(curvature.size()), all_shares_.assign(curvature.size(), 0);
  sum_.assign(before.size(), 0);
  row_statistic_.assign(rows_, 0);
  weights_by_adagrad_ =
      plan_.rule == MergePlan::Rule::adagrad && values_ > 1 && width_ == 2 * values_;
  if (weights_by_adagrad_) total_step_ratios_.assign(rows_, 0);
  step_ratios_.resize(rows_);
}

// Rows of one value have their own loops, because a table can have millions of them.
void MergeRule::compute_step_ratios(const float* changes, const std::vector<float>& shares) {
  const size_t sampled = std::min(width_ - values_, kSampledSums);
  const float rate =
      kStepFactor * plan_.rate * static_cast<float>(values_) / static_cast<float>(sampled);
  const float epsilon = plan_.first_squares + kTiny;
  const auto c_at = [&](size_t at) {
    const float added_squares = std::abs(changes[at]);
    return rate * added_squares / std::sqrt(epsilon + before_[at] + added_squares);
  };
  if (!curvature_.empty()) {
    for (size_t k = 0; k < rows_; ++k) {
      const size_t at = k * width_ + values_;
      step_ratios_[k] = kStepFactor * plan_.rate * shares[k] * curvature_[k] /
                        std::sqrt(epsilon + before_[at] + std::abs(changes[at]));
    }
    return;
  }
  if (width_ == 2) {
    for (size_t k = 0; k < rows_; ++k) step_ratios_[k] = c_at(2 * k + 1);
    return;
  }
  for (size_t k = 0; k < rows_; ++k) {
    float ratio = 0;
    for (size_t s = 0; s < sampled; ++s) ratio += c_at(k * width_ + values_ + s);
    step_ratios_[k] = ratio;
  }
}

template <class F>
void MergeRule::for_each_with_adagrad_weight(size_t row, const float* changes, F&& f) {
  const size_t at = row * width_, n = values_;
  const float epsilon = plan_.first_squares + kTiny;
  const float *squares = &before_[at + n], *added_squares = changes + at + n;
  float* __restrict sum = &sum_[at];
  for (size_t i = 0; i < n; ++i)
    f(sum[i], at + i, std::sqrt(epsilon + squares[i] + std::abs(added_squares[i])));
}

void MergeRule::add(std::span<const float> changes, RowShares shares) {
  const VecKernels& kernels = vec();
  if (plan_.rule == MergePlan::Rule::mean) {
    for (size_t k = 0, end = 0; k < rows_; k = end) {
      while (end < rows_ && shares.list_of_row[end] == shares.list_of_row[k]) ++end;
      kernels.axpy(&sum_[k * width_], shares[k], &changes[k * width_], (end - k) * width_);
    }
    return;
  }
  if (!weights_by_adagrad_) kernels.add(sum_.data(), changes.data(), changes.size());
  if (plan_.rule == MergePlan::Rule::adagrad) {
    for (size_t k = 0; k < shares_.size(); ++k) {
      all_shares_[k] += shares_[k] = changes[k * width_] != 0 ? shares[k] : 0;
    }
    compute_step_ratios(changes.data(), shares_);
    for (size_t k = 0; k < rows_; ++k) row_statistic_[k] += step_ratios_[k] / (1 + step_ratios_[k]);
    for (size_t k = 0; k < rows_ && weights_by_adagrad_; ++k) {
      total_step_ratios_[k] += step_ratios_[k];
      for_each_with_adagrad_weight(
          k, changes.data(), [&](float& sum, size_t at, float root) { sum += changes[at] * root; });
      kernels.add(&sum_[k * width_ + values_], &changes[k * width_ + values_], values_);
    }
  } else {
    for (size_t k = 0; k < rows_; ++k) {
      const float* row = &changes[k * width_];
      row_statistic_[k] = std::max(row_statistic_[k], kernels.dot(row, row, values_));
    }
  }
}

std::span<const float> MergeRule::end() {
  if (plan_.rule == MergePlan::Rule::mean) return sum_;
  std::vector<float>& factors = row_statistic_;  // overwritten with the factor for each row's sum
  if (plan_.rule == MergePlan::Rule::adagrad) {
    compute_step_ratios(sum_.data(), all_shares_);
    const std::vector<float>& total_ratios =
        weights_by_adagrad_ ? total_step_ratios_ : step_ratios_;
    for (size_t k = 0; k < rows_; ++k) {
      factors[k] =
          (total_ratios[k] + kTiny) / ((1 + step_ratios_[k]) * (row_statistic_[k] + kTiny));
    }
  } else {
    for (size_t k = 0; k < rows_; ++k) {
      const float sum_norm2 = vec().dot(&sum_[k * width_], &sum_[k * width_], values_);
      factors[k] = std::min(1.0F, std::sqrt(std::max(kMaxSumNorm * kMaxSumNorm, row_statistic_[k]) /
                                            (sum_norm2 + kTiny)));
    }
  }
  if (values_ == 1) {
    for (size_t k = 0; k < rows_; ++k) sum_[k * width_] *= factors[k];
    return sum_;
  }
  for (size_t k = 0; k < rows_; ++k) {
    const float factor = factors[k];
    if (weights_by_adagrad_) {
      for_each_with_adagrad_weight(k, sum_.data(),
                                   [&](float& sum, size_t, float root) { sum *= factor / root; });
    } else {
      for (size_t i = 0; i < values_; ++i) sum_[k * width_ + i] *= factor;
    }
  }
  return sum_;
}

}  // namespace hemiola
