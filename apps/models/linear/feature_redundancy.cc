#include "models/linear/feature_redundancy.h"

#include <algorithm>
#include <cmath>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// Calls f(feature, value).
template <class F>
void each_feature(const SparseSpans& data, uint32_t example, F&& f) {
  for (uint64_t i = data.offset[example]; i < data.offset[example + 1]; ++i) {
    f(data.index[i], data.value.empty() ? 1 : data.value[i]);
  }
}

// A feature counts as frequent if it occurs in at least this many of the sampled examples. Rarer
// features would appear correlated by chance.
constexpr uint32_t kMinFrequentUses = 16;

std::vector<uint32_t> uses_in(const SparseSpans& data, std::span<const uint32_t> examples,
                              uint32_t features) {
  std::vector<uint32_t> uses(features);
  for (const uint32_t e : examples) each_feature(data, e, [&](uint32_t k, float) { ++uses[k]; });
  return uses;
}

// Returns the largest eigenvalue of the frequent features' correlation matrix, found by power
// iteration. Each feature is scaled by the root of its sum of squares, as in AdaGrad. The caller
// passes the number of uses of each feature in `slot_of`. It is overwritten with the feature's
// index in `slots`, where all rare features share slot 0, which is ignored.
float frequent_feature_redundancy(const SparseSpans& data, std::span<const uint32_t> examples,
                                  std::vector<uint32_t> slot_of) {
  constexpr int kIterations = 6;
  struct Feature {
    double sum = 0, squares = 0, weight = 0, next = 0;
  };
  uint32_t count = 0;
  for (uint32_t& n : slot_of) n = n >= kMinFrequentUses ? ++count : 0;
  std::vector<Feature> slots(count + 1);
  const auto each = [&](uint32_t example, auto&& f) {
    each_feature(data, example, [&](uint32_t k, double x) { f(slots[slot_of[k]], x); });
  };
  for (const uint32_t e : examples)
    each(e, [](Feature& f, double x) { f.sum += x, f.squares += x * x; });
  slots[0].squares = 0;
  Random random(1);
  for (Feature& f : slots) f.next = (random.uniform() - 0.5) * std::sqrt(f.squares);
  for (int i = 0;; ++i) {
    double length = 0, mean = 0;
    for (Feature& f : slots) {
      f.weight = f.squares > 0 ? f.next / f.squares : 0;
      length += f.weight * f.next;
      mean += f.weight * f.sum / static_cast<double>(examples.size());
      f.next = 0;
    }
    length = std::sqrt(length);
    if (i == kIterations || length == 0) return static_cast<float>(length);
    for (const uint32_t e : examples) {
      double score = -mean;
      each(e, [&](Feature& f, double x) { score += f.weight * x; });
      score /= length;
      each(e, [&](Feature& f, double x) { f.next += score * x; });
    }
  }
}

// Estimates how many rare features two examples have in common, given that they share at least one.
// Returns 0 if hardly any examples share a rare feature.
float rare_feature_redundancy(const SparseSpans& data, std::span<const uint32_t> examples,
                              const std::vector<uint32_t>& uses) {
  constexpr uint32_t kNone = UINT32_MAX;
  // last[k] is the latest example that had feature k.
  std::vector<uint32_t> last(uses.size(), kNone), earlier;
  double pairs = 0, common = 0;
  for (const uint32_t e : examples) {
    earlier.clear();
    each_feature(data, e, [&](uint32_t k, float) {
      if (uses[k] < kMinFrequentUses && last[k] != kNone) earlier.push_back(last[k]);
      last[k] = e;
    });
    std::sort(earlier.begin(), earlier.end());
    for (auto at = earlier.begin(); at != earlier.end();) {
      const auto end = std::upper_bound(at, earlier.end(), *at);
      const auto shared = static_cast<double>(end - at);
      pairs += shared, common += shared * shared;
      at = end;
    }
  }
  return pairs < 100 ? 0 : static_cast<float>(common / pairs);
}

}  // namespace

std::vector<float> mean_example(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features) {
  std::vector<float> mean(features);
  for (const uint32_t e : examples)
    each_feature(data, e, [&](uint32_t k, float x) { mean[k] += x; });
  for (float& sum : mean) sum /= static_cast<float>(examples.size());
  return mean;
}

std::vector<float> mean_squares(const SparseSpans& data, std::span<const uint32_t> examples,
                                uint32_t features) {
  const std::vector<uint32_t> uses = uses_in(data, examples, features);
  std::vector<float> squares(features);
  double all_squares = 1, count = 1;
  for (const uint32_t e : examples) {
    each_feature(data, e,
                 [&](uint32_t k, float x) { squares[k] += x * x, all_squares += x * x, ++count; });
  }
  for (uint32_t k = 0; k < features; ++k) {
    squares[k] = uses[k] > 0 ? squares[k] / static_cast<float>(uses[k])
                             : static_cast<float>(all_squares / count);
  }
  return squares;
}

float feature_redundancy(const SparseSpans& data, std::span<const uint32_t> examples,
                         uint32_t features) {
  const std::vector<uint32_t> uses = uses_in(data, examples, features);
  return std::max({1.0F, frequent_feature_redundancy(data, examples, uses),
                   rare_feature_redundancy(data, examples, uses)});
}

}  // namespace hemiola
