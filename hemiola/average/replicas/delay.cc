#include "hemiola/average/replicas/delay.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

constexpr uint32_t kBucketsPerDoubling = 8;

// Delays up to 15 have a bucket each. Longer ones share eight buckets for each doubling.
size_t bucket_of(uint32_t delay) {
  if (delay < 2 * kBucketsPerDoubling) return delay;
  // Shifting the delay right by this many bits gives a number from 8 to 15.
  const auto doublings = static_cast<uint32_t>(std::bit_width(delay)) - 4;
  const size_t at = size_t{doublings} * kBucketsPerDoubling + (delay >> doublings);
  return std::min(at, DelayHistogram::kBuckets - 1);
}

uint64_t largest_delay_in(size_t bucket) {
  if (bucket < 2 * kBucketsPerDoubling) return bucket;
  const size_t doublings = bucket / kBucketsPerDoubling - 1;
  return ((uint64_t{bucket % kBucketsPerDoubling} + kBucketsPerDoubling + 1) << doublings) - 1;
}

}  // namespace

float DelayRule::weight(uint32_t delay, double expected) const {
  switch (kind) {
    case Kind::adaptive:
      return static_cast<float>(std::min(1.0, std::max(expected, 1.0) / std::max(delay, 1u)));
    case Kind::drop:
      return delay > max_delay ? 0 : 1;
    default:
      return 1;
  }
}

std::string DelayRule::name() const {
  if (kind == Kind::drop) return fmt::format("drop({})", max_delay);
  return kind == Kind::adaptive ? "adaptive" : "fixed";
}

DelayRule parse_delay(std::string_view text) {
  if (text == "fixed") return {};
  if (text == "adaptive") return {DelayRule::Kind::adaptive, 0};
  constexpr std::string_view kDrop = "drop(";
  if (text.starts_with(kDrop) && text.ends_with(')')) {
    const auto argument = text.substr(kDrop.size(), text.size() - kDrop.size() - 1);
    DelayRule rule{DelayRule::Kind::drop, 0};
    if (parse_all(argument, rule.max_delay) && rule.max_delay > 0) return rule;
  }
  throw Error("train.delay = \"" + std::string(text) +
              "\" is invalid; use fixed, adaptive or drop(R), which discards steps with a " +
              "delay above R (R >= 1)");
}

void DelayHistogram::add(uint32_t delay) {
  ++buckets_[bucket_of(delay)];
  sum_ += delay;
}

uint64_t DelayHistogram::count() const {
  uint64_t all = 0;
  for (const uint64_t n : buckets_) all += n;
  return all;
}

double DelayHistogram::mean() const {
  const uint64_t n = count();
  return n > 0 ? sum_ / static_cast<double>(n) : 0;
}

uint64_t DelayHistogram::quantile(double share) const {
  const double wanted = std::ceil(share * static_cast<double>(count()));
  uint64_t so_far = 0;
  for (size_t b = 0; b < kBuckets; ++b) {
    so_far += buckets_[b];
    if (so_far > 0 && static_cast<double>(so_far) >= wanted) return largest_delay_in(b);
  }
  return 0;
}

DelayHistogram& DelayHistogram::operator+=(const DelayHistogram& other) {
  for (size_t b = 0; b < kBuckets; ++b) buckets_[b] += other.buckets_[b];
  sum_ += other.sum_;
  return *this;
}

std::vector<double> DelayHistogram::pack() const {
  std::vector<double> packed(buckets_.begin(), buckets_.end());
  packed.push_back(sum_);
  return packed;
}

DelayHistogram DelayHistogram::unpack(std::span<const double> packed) {
  HEMIOLA_CHECK(packed.size() == kPacked);
  DelayHistogram histogram;
  for (size_t b = 0; b < kBuckets; ++b) histogram.buckets_[b] = static_cast<uint64_t>(packed[b]);
  histogram.sum_ = packed[kBuckets];
  return histogram;
}

}  // namespace hemiola
