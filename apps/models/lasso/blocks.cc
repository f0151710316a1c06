#include "models/lasso/blocks.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

constexpr size_t kCompared = 2048;
constexpr double kCorrelated = 0.5, kSuspected = 0.4;

// A count sketch of a centred column: its values are added into a few buckets with random signs.
// Its norm is kSketchLength, so the product of two sketches estimates the columns' correlation, to
// within about 0.09.
using Sketch = std::array<int16_t, 128>;
constexpr double kSketchLength = 1 << 14;

std::vector<uint32_t> likely_to_move(const FeatureColumns& columns) {
  std::vector<std::pair<double, uint32_t>> ranked;
  for (uint32_t j = 0; j < columns.features(); ++j) {
    if (columns.variance[j] == 0) continue;
    ranked.emplace_back(-std::abs(columns.with_label[j]) / std::sqrt(columns.variance[j]), j);
  }
  std::vector<uint32_t> first(std::min(kCompared, ranked.size()));
  std::partial_sort(ranked.begin(), ranked.begin() + std::ssize(first), ranked.end());
  for (size_t i = 0; i < first.size(); ++i) first[i] = ranked[i].second;
  return first;
}

std::vector<Sketch> sketches_of(const FeatureColumns& columns, std::span<const uint32_t> features) {
  std::vector<uint8_t> place(columns.examples);  // its last bit is the sign
  std::array<double, 256> ones{};
  for (size_t e = 0; e < place.size(); ++e) ++ones[place[e] = static_cast<uint8_t>(mix(e))];
  std::vector<Sketch> sketches;
  for (const uint32_t j : features) {
    std::array<double, 256> sums{};
    columns.each(j, [&](size_t e, double x) { sums[place[e]] += x; });
    Sketch& sketch = sketches.emplace_back();
    double squares = 0;
    for (size_t k = 0; k < sketch.size(); ++k) {
      sums[k] = sums[2 * k] - sums[2 * k + 1] - columns.mean[j] * (ones[2 * k] - ones[2 * k + 1]);
      squares += sums[k] * sums[k];
    }
    const double scale = squares > 0 ? kSketchLength / std::sqrt(squares) : 0;
    for (size_t k = 0; k < sketch.size(); ++k) sketch[k] = static_cast<int16_t>(sums[k] * scale);
  }
  return sketches;
}

bool look_alike(const Sketch& a, const Sketch& b) {
  int32_t product = 0;
  for (size_t k = 0; k < a.size(); ++k) product += a[k] * b[k];
  return std::abs(product) > kSuspected * kSketchLength * kSketchLength;
}

// `zeros` is scratch space with a 0 for each example, and is all 0 again afterwards.
double correlation(const FeatureColumns& columns, uint32_t a, uint32_t b, std::span<double> zeros) {
  columns.add(a, 1, zeros);
  const double product = columns.dot(b, zeros) / columns.examples;
  columns.add(a, -1, zeros);
  return (product - columns.centred_mean(a) * columns.centred_mean(b)) /
         std::sqrt(columns.variance[a] * columns.variance[b]);
}

// Gives features the same `family` if a chain of correlations links them.
void join_families(const FeatureColumns& columns, std::vector<uint32_t>& family) {
  const std::vector<uint32_t> features = likely_to_move(columns);
  const std::vector<Sketch> sketches = sketches_of(columns, features);
  std::vector<double> zeros(columns.examples);
  for (size_t a = 0; a < features.size(); ++a) {
    for (size_t b = 0; b < a; ++b) {
      const uint32_t from = family[features[a]], to = family[features[b]];
      if (from == to || !look_alike(sketches[a], sketches[b])) continue;
      if (std::abs(correlation(columns, features[a], features[b], zeros)) <= kCorrelated) continue;
      for (const uint32_t j : features) family[j] = family[j] == from ? to : family[j];
    }
  }
}

}  // namespace

std::vector<std::vector<Key>> feature_blocks(const FeatureColumns& columns, uint32_t size) {
  std::vector<uint32_t> order(columns.features());
  std::iota(order.begin(), order.end(), 0u);
  std::vector<uint32_t> family = order;
  if (size < columns.features()) join_families(columns, family);
  std::ranges::stable_sort(order, {}, [&](uint32_t j) { return family[j]; });
  std::vector<std::vector<Key>> blocks(1);
  for (const uint32_t j : order) {
    const std::vector<Key>& last = blocks.back();
    if (last.size() >= size && family[j] != family[last.back().value]) blocks.emplace_back();
    blocks.back().push_back(Key{j});
  }
  return blocks;
}

}  // namespace hemiola
