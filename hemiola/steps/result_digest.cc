#include "hemiola/steps/result_digest.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/hash.h"

namespace hemiola::steps {
namespace {

constexpr size_t kBuckets = 64;

void add_to_sketch(std::span<const float> values, uint64_t key, std::span<double> sketch) {
  for (size_t first = 0; first < values.size(); first += kBuckets) {
    const uint64_t signs = mix(key, first), offset = mix(signs, first);
    for (size_t i = 0; i < std::min(kBuckets, values.size() - first); ++i) {
      const auto sign = static_cast<uint32_t>(signs >> i << 31);
      sketch[(offset + i) % kBuckets] +=
          std::bit_cast<float>(std::bit_cast<uint32_t>(values[first + i]) ^ sign);
    }
  }
}

Exponent largest_exponent(std::span<const float> values, float weight) {
  if (values.empty() || weight == 0) return kUnused;
  uint32_t largest = 0;
  for (const float value : values)
    largest = std::max(largest, std::bit_cast<uint32_t>(value * weight) >> 23 & 0xff);
  return static_cast<Exponent>(largest);
}

}  // namespace

bool ResultDigest::is_finite() const {
  const auto is_finite = [](double value) { return std::isfinite(value); };
  return std::ranges::all_of(sketch, is_finite) && std::ranges::all_of(norms, is_finite);
}

// The 1 keeps a tensor that is almost zero from being far from another.
double distance(std::span<const double> norms, std::span<const double> other_norms) {
  double largest = 0;
  for (size_t i = 0; i < std::min(norms.size(), other_norms.size()); ++i) {
    const double a = norms[i], b = other_norms[i];
    largest = std::fmax(largest, std::abs(a - b) / std::max({a, b, 1.0}));
  }
  return largest;
}

double distance(const ResultDigest& a, const ResultDigest& b) {
  if (a.hash == b.hash || a.sketch.size() != b.sketch.size() || a.norms.size() != b.norms.size())
    return 0;
  if (!a.is_finite() || !b.is_finite()) return a.is_finite() == b.is_finite() ? 0 : INFINITY;
  const double least = std::max(a.least_norm, b.least_norm);
  double of_difference = 0, of_a = 0, of_b = 0;
  for (size_t i = 0; i < a.sketch.size(); ++i) {
    of_difference += (a.sketch[i] - b.sketch[i]) * (a.sketch[i] - b.sketch[i]);
    of_a += a.sketch[i] * a.sketch[i];
    of_b += b.sketch[i] * b.sketch[i];
  }
  return of_difference > 0 ? std::sqrt(of_difference / std::max({of_a, of_b, least * least}))
                           : distance(a.norms, b.norms);
}

bool differ_only_by_drift(const ResultDigest& a, const ResultDigest& b) {
  return std::max(distance(a, b), distance({a.hash, a.sample}, ResultDigest{b.hash, b.sample})) <=
         kLargestDrift;
}

Exponent largest_of_gradient(std::span<const Exponent> largest,
                             std::span<const SummedTensor> tensors) {
  Exponent found = kUnused;
  for (size_t t = 0; t < std::min(tensors.size(), largest.size()); ++t) {
    if (tensors[t].averaged) found = std::max(found, largest[t]);
  }
  return found;
}

void set_least_norm(AuditAnswer& answer, Exponent first, std::span<const SummedTensor> tensors) {
  const Exponent own = largest_of_gradient(answer.largest, tensors);
  if (!has_sum(own) || own == kAllZero || !answer.digest.is_finite()) return;
  double squares = 0;
  for (const double value : answer.digest.sketch) squares += value * value;
  answer.digest.least_norm = std::ldexp(std::sqrt(squares), first - own) / 16;
}

AuditAnswer answer_for(const Contribution& contribution, std::span<const SummedTensor> tensors,
                       std::span<const RowGradient> rows) {
  const auto weight = static_cast<float>(contribution.weight_in_mean());
  // The loss tells two gradients apart even if both have overflowed.
  const double loss = contribution.values.empty() ? 0 : contribution.values[0];
  AuditAnswer answer{{.hash = mix(std::bit_cast<uint32_t>(weight), std::bit_cast<uint64_t>(loss)),
                      .sketch = std::vector<double>(kBuckets)}};
  for (size_t t = 0; t < tensors.size(); ++t) {
    const std::span<const float> values = contribution.tensors[t];
    answer.digest.hash = mix(answer.digest.hash, hash_bytes(std::as_bytes(values)));
    answer.largest.push_back(largest_exponent(values, tensors[t].averaged ? weight : 1));
    if (tensors[t].averaged) add_to_sketch(values, t, answer.digest.sketch);
  }
  for (const RowGradient& gradient : rows) {
    const std::span<const float> values = gradient.values;
    answer.digest.hash = mix(answer.digest.hash, hash_bytes(std::as_bytes(values)));
    add_to_sketch(values, tensors.size() + gradient.table.value, answer.digest.sketch);
  }
  if (weight != 0 && !std::ranges::all_of(rows, &RowGradient::is_finite))
    answer.largest.push_back(kNotFinite);
  return answer;
}

}  // namespace hemiola::steps
