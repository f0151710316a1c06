#include "models/lasso/blocks.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

constexpr size_t kMaxComparedFeatures = 2048;
// Features share a block if their correlation exceeds kCorrelationThreshold. It is computed only
// for pairs whose estimate from the sketches exceeds kSketchThreshold.
constexpr double kCorrelationThreshold = 0.5, kSketchThreshold = 0.4;

// A count sketch of a centred column: its values are added into a few buckets with random signs. It
// is scaled to the norm kSketchNorm, so the dot product of two sketches, divided by kSketchNorm^2,
// estimates the columns' correlation to within about 0.09.
using Sketch = std::array<int16_t, 128>;
constexpr double kSketchNorm = 1 << 14;

std::vector<uint32_t> most_correlated_with_label(const FeatureColumns& columns) {
  std::vector<std::pair<double, uint32_t>> ranked;
  for (uint32_t j = 0; j < columns.features(); ++j) {
    if (columns.variance[j] == 0) continue;
    ranked.emplace_back(-std::abs(columns.label_covariance[j]) / std::sqrt(columns.variance[j]), j);
  }
  std::vector<uint32_t> top(std::min(kMaxComparedFeatures, ranked.size()));
  std::partial_sort(ranked.begin(), ranked.begin() + std::ssize(top), ranked.end());
  for (size_t i = 0; i < top.size(); ++i) top[i] = ranked[i].second;
  return top;
}

std::vector<Sketch> sketches_of(const FeatureColumns& columns, std::span<const uint32_t> features) {
  std::vector<uint8_t> bucket_of(columns.examples);  // the lowest bit selects the sign
  std::array<double, 256> bucket_sizes{};
  for (size_t e = 0; e < bucket_of.size(); ++e)
    ++bucket_sizes[bucket_of[e] = static_cast<uint8_t>(mix(e))];
  std::vector<Sketch> sketches;
  for (const uint32_t j : features) {
    std::array<double, 256> sums{};
    columns.each(j, [&](size_t e, double x) { sums[bucket_of[e]] += x; });
    Sketch& sketch = sketches.emplace_back();
    double squares = 0;
    for (size_t k = 0; k < sketch.size(); ++k) {
      sums[k] = sums[2 * k] - sums[2 * k + 1] -
                columns.mean[j] * (bucket_sizes[2 * k] - bucket_sizes[2 * k + 1]);
      squares += sums[k] * sums[k];
    }
    const double scale = squares > 0 ? kSketchNorm / std::sqrt(squares) : 0;
    for (size_t k = 0; k < sketch.size(); ++k) sketch[k] = static_cast<int16_t>(sums[k] * scale);
  }
  return sketches;
}

bool may_be_correlated(const Sketch& a, const Sketch& b) {
  int32_t product = 0;
  for (size_t k = 0; k < a.size(); ++k) product += a[k] * b[k];
  return std::abs(product) > kSketchThreshold * kSketchNorm * kSketchNorm;
}

// `zeros` is scratch space with a 0 for each example, and is all 0 again afterwards.
double correlation(const FeatureColumns& columns, uint32_t a, uint32_t b, std::span<double> zeros) {
  columns.add(a, 1, zeros);
  const double product = columns.dot(b, zeros) / columns.examples;
  columns.add(a, -1, zeros);
  return (product - columns.centred_mean(a) * columns.centred_mean(b)) /
         std::sqrt(columns.variance[a] * columns.variance[b]);
}

// Gives features the same `cluster` number if a chain of correlations links them.
void join_correlated_features(const FeatureColumns& columns, std::vector<uint32_t>& cluster) {
  const std::vector<uint32_t> features = most_correlated_with_label(columns);
  const std::vector<Sketch> sketches = sketches_of(columns, features);
  std::vector<double> zeros(columns.examples);
  for (size_t a = 0; a < features.size(); ++a) {
    for (size_t b = 0; b < a; ++b) {
      const uint32_t from = cluster[features[a]], to = cluster[features[b]];
      if (from == to || !may_be_correlated(sketches[a], sketches[b])) continue;
      if (std::abs(correlation(columns, features[a], features[b], zeros)) <= kCorrelationThreshold)
        continue;
      for (const uint32_t j : features) cluster[j] = cluster[j] == from ? to : cluster[j];
    }
  }
}

}  // namespace

std::vector<std::vector<Key>> feature_blocks(const FeatureColumns& columns, uint32_t size) {
  std::vector<uint32_t> order(columns.features());
  std::iota(order.begin(), order.end(), 0u);
  std::vector<uint32_t> cluster = order;
  if (size < columns.features()) join_correlated_features(columns, cluster);
  std::ranges::stable_sort(order, {}, [&](uint32_t j) { return cluster[j]; });
  std::vector<std::vector<Key>> blocks(1);
  for (const uint32_t j : order) {
    const std::vector<Key>& last = blocks.back();
    if (last.size() >= size && cluster[j] != cluster[last.back().value]) blocks.emplace_back();
    blocks.back().push_back(Key{j});
  }
  return blocks;
}

}  // namespace hemiola
