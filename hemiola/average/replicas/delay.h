// Delay-aware steps, for schemes under which others change a worker's values while it computes. The
// delay of a step is the number of changes that it has missed.
//
// adaptive: a step counts in inverse proportion to its delay, but at most once. Mishchenko, Bach,
// Even, Woodworth: Asynchronous SGD Beats Minibatch SGD Under Arbitrary Delays (NeurIPS 2022);
// Koloskova, Stich, Jaggi (NeurIPS 2022). drop: steps with a long delay are dropped. Maranjyan,
// Tyurin, Richtarik: Ringmaster ASGD (ICML 2025).
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hemiola {

struct DelayRule {
  enum class Kind : uint8_t { fixed, adaptive, drop };

  Kind kind = Kind::fixed;
  uint32_t oldest = 0;  // drop: a step with a longer delay is thrown away

  // The weight, from 0 to 1, of a step that has missed `delay` changes. `usual`: how many a step
  // misses if all workers are equally fast.
  float times(uint32_t delay, double usual) const;

  std::string name() const;
  friend bool operator==(const DelayRule&, const DelayRule&) = default;
};

// "fixed", "adaptive" or "drop(R)". Throws Error.
DelayRule parse_delay(std::string_view text);

// Delays up to 15 are counted one by one, longer ones in ranges of an eighth of their size. So a
// quantile is at most an eighth too large.
class DelayHistogram {
 public:
  static constexpr size_t kBuckets = 128;

  void add(uint32_t delay);

  uint64_t count() const;
  double mean() const;  // 0 without steps, as quantile() is
  // The delay that this share of all steps does not exceed, rounded up to the end of its range.
  uint64_t quantile(double share) const;
  uint64_t max() const { return quantile(1); }

  DelayHistogram& operator+=(const DelayHistogram& other);

  // For sums over workers: the sum of packed histograms unpacks to the histogram of all.
  static constexpr size_t kPacked = kBuckets + 1;
  std::vector<double> pack() const;
  static DelayHistogram unpack(std::span<const double> packed);  // REQUIRES: kPacked of them

 private:
  std::array<uint64_t, kBuckets> buckets_{};
  double sum_ = 0;
};

}  // namespace hemiola
