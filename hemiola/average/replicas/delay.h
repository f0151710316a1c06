// Delay-aware step sizes for gossip and groups. The *delay* of a step is the number of
// times that averaging changed the replica during it. A DelayRule weights the step's update:
//
// - adaptive: the weight is inversely proportional to the delay, but at most 1. See Mishchenko,
//   Bach, Even, Woodworth: Asynchronous SGD Beats Minibatch SGD Under Arbitrary Delays (NeurIPS
//   2022), and Koloskova, Stich, Jaggi (NeurIPS 2022).
// - drop(R): steps with a delay above R are discarded. See Maranjyan, Tyurin, Richtarik: Ringmaster
//   ASGD (ICML 2025).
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
  uint32_t max_delay = 0;  // R of drop(R)

  // The weight, from 0 to 1, of a step with this delay. `expected` is the delay that a step has if
  // all workers are equally fast. Under `adaptive`, the weight is 1 up to that delay.
  float weight(uint32_t delay, double expected) const;

  std::string name() const;
  friend bool operator==(const DelayRule&, const DelayRule&) = default;
};

// Parses "fixed", "adaptive" or "drop(R)" with R >= 1. Throws Error for any other text.
DelayRule parse_delay(std::string_view text);

// Delays up to 15 are exact. Longer ones share buckets, so a quantile may be an eighth too large.
class DelayHistogram {
 public:
  static constexpr size_t kBuckets = 128;

  void add(uint32_t delay);

  uint64_t count() const;
  double mean() const;  // 0 if empty, as is quantile()
  // Rounds up to the end of a bucket. A `share` of 0.5 gives the median.
  uint64_t quantile(double share) const;
  uint64_t max() const { return quantile(1); }

  DelayHistogram& operator+=(const DelayHistogram& other);

  // Unpacking the sum of packed histograms gives their combination.
  static constexpr size_t kPacked = kBuckets + 1;
  std::vector<double> pack() const;
  static DelayHistogram unpack(std::span<const double> packed);  // REQUIRES: kPacked numbers

 private:
  std::array<uint64_t, kBuckets> buckets_{};
  double sum_ = 0;
};

}  // namespace hemiola
