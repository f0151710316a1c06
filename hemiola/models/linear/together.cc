#include "hemiola/models/linear/together.h"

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

// By feature: its number among the frequent ones, from 1. Rare ones, which go together by chance,
// have 0.
std::vector<uint32_t> frequent_ones(const SparseSpans& data, std::span<const uint32_t> examples,
                                    uint32_t features, uint32_t& count) {
  constexpr uint32_t kFrequent = 16;
  std::vector<uint32_t> uses(features);
  for (const uint32_t e : examples) each_feature(data, e, [&](uint32_t k, float) { ++uses[k]; });
  for (uint32_t& n : uses) n = n >= kFrequent ? ++count : 0;
  return uses;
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

// By power iteration. Each feature is scaled by the root of its squares, as AdaGrad does.
float features_alike(const SparseSpans& data, std::span<const uint32_t> examples,
                     uint32_t features) {
  constexpr int kIterations = 6;
  struct Feature {
    double sum = 0, squares = 0, weight = 0, next = 0;
  };
  uint32_t count = 0;
  const std::vector<uint32_t> number = frequent_ones(data, examples, features, count);
  std::vector<Feature> all(count + 1);
  const auto each = [&](uint32_t example, auto&& f) {
    each_feature(data, example, [&](uint32_t k, double x) { f(all[number[k]], x); });
  };
  for (const uint32_t e : examples)
    each(e, [](Feature& f, double x) { f.sum += x, f.squares += x * x; });
  all[0].squares = 0;
  Random random(1);
  for (Feature& f : all) f.next = (random.uniform() - 0.5) * std::sqrt(f.squares);
  for (int i = 0;; ++i) {
    double length = 0, mean = 0;
    for (Feature& f : all) {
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

}  // namespace hemiola
