#include "models/lasso/columns.h"

#include <algorithm>
#include <numeric>
#include <vector>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr size_t kLanes = 8;  // independent partial sums
// Features are processed in groups (strips), so that the positions that fill() writes to stay in
// the CPU cache.
constexpr uint32_t kFeaturesPerStrip = 256;

}  // namespace

void FeatureColumns::fill(const SparseExamples& rows, const Runner& run) {
  if (rows.rows() > UINT32_MAX) {
    throw Error("model.kind = \"lasso\" takes at most 4294967295 examples; use \"linear\"");
  }
  const SparseExamples::Rows all[] = {{0, rows.rows()}};
  if (rows.on_disk()) rows.check(all);
  examples = static_cast<uint32_t>(rows.rows());
  std::vector<uint32_t> count(rows.features);
  for (const uint32_t feature : rows.index) ++count[feature];
  first_value.push_back(0), first_example.push_back(0);
  for (uint32_t& n : count) {
    const bool dense = n >= examples - n;
    first_value.push_back(first_value.back() + (dense ? examples : n));
    first_example.push_back(first_example.back() + (dense ? 0 : n));
    n = 0;
  }
  value.resize(first_value.back()), example.resize(first_example.back());
  const uint64_t strips = 1 + rows.nonzeros() / std::max(examples, 1u) / kFeaturesPerStrip;
  run(strips, [&](size_t strip) {
    const uint64_t from = rows.features * strip / strips, to = rows.features * (strip + 1) / strips;
    const uint32_t* index = rows.index.data();
    for (uint32_t e = 0; e < examples; ++e) {
      const uint32_t* end = index + rows.offset[e + 1];
      for (auto* j = std::lower_bound(index + rows.offset[e], end, from); j < end && *j < to; ++j) {
        const bool dense = length(*j) == examples;
        const uint32_t position = dense ? e : count[*j]++;
        value[first_value[*j] + position] = rows.value.empty() ? 1 : rows.value[j - index];
        if (!dense) example[first_example[*j] + position] = e;
      }
    }
  });
  compute_statistics(rows.label, run);
}

void FeatureColumns::compute_statistics(const BigArray<float>& labels, const Runner& run) {
  const size_t feature_count = first_value.size() - 1;
  mean.resize(feature_count), variance.resize(feature_count),
      label_covariance.resize(feature_count);
  const double n = examples, mean_label = std::accumulate(labels.begin(), labels.end(), 0.0) / n;
  run((feature_count + kFeaturesPerStrip - 1) / kFeaturesPerStrip, [&](size_t strip) {
    for (auto j = static_cast<uint32_t>(strip * kFeaturesPerStrip);
         j < std::min(feature_count, (strip + 1) * kFeaturesPerStrip); ++j) {
      // A dense column is shifted by its first value, so that the sums lose no precision if its
      // values are far from 0.
      const double origin = length(j) == examples ? value[first_value[j]] : 0;
      double sum = 0, squares = 0, products = 0;
      each(j, [&](size_t e, double x) {
        x -= origin;
        sum += x, squares += x * x, products += x * (labels[e] - mean_label);
      });
      mean[j] = origin + sum / n;
      variance[j] = std::max(0.0, squares - sum * sum / n) / n;
      label_covariance[j] = products / n;
    }
  });
}

double FeatureColumns::dot(uint32_t feature, std::span<const double> with) const {
  double sum = 0;
  if (length(feature) < examples) {
    each(feature, [&](size_t e, double x) { sum += x * with[e]; });
    return sum;
  }
  const float* x = &value[first_value[feature]];
  const double offset = centre(feature);
  double lanes[kLanes] = {};
  size_t e = 0;
  for (; e + kLanes <= examples; e += kLanes) {
#pragma GCC unroll 8
    for (size_t k = 0; k < kLanes; ++k) lanes[k] += (x[e + k] - offset) * with[e + k];
  }
  for (; e < examples; ++e) sum += (x[e] - offset) * with[e];
  return std::accumulate(lanes, lanes + kLanes, sum);
}

void FeatureColumns::add(uint32_t feature, double times, std::span<double> to) const {
  const double offset = centre(feature);
  each(feature, [=](size_t e, double x) { to[e] += times * (x - offset); });
}

}  // namespace hemiola
