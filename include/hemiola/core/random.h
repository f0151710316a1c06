// Seeded random numbers that are the same on every machine, unlike the standard library's
// distributions. Use mix() for a value that depends only on a seed and an index, and Random for a
// sequence. Neither is cryptographic.
#pragma once

#include <cmath>
#include <cstdint>
#include <limits>

namespace hemiola {

// Mixes 64 bits so that similar inputs give unrelated outputs. This is the finaliser of SplitMix64.
constexpr uint64_t mix(uint64_t x) {
  x += 0x9e3779b97f4a7c15ULL;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ULL;
  x = (x ^ (x >> 27)) * 0x94d049bb133111ebULL;
  return x ^ (x >> 31);
}

constexpr uint64_t mix(uint64_t a, uint64_t b) { return mix(mix(a) ^ b); }
constexpr uint64_t mix(uint64_t a, uint64_t b, uint64_t c) { return mix(mix(a, b) ^ c); }

// The SplitMix64 generator. It satisfies UniformRandomBitGenerator.
class Random {
 public:
  using result_type = uint64_t;

  explicit constexpr Random(uint64_t seed) : state_(mix(seed)) {}

  static constexpr uint64_t min() { return 0; }
  static constexpr uint64_t max() { return std::numeric_limits<uint64_t>::max(); }

  constexpr uint64_t operator()() { return mix(state_ += 0x9e3779b97f4a7c15ULL); }

  // A number in [0, n). REQUIRES: n > 0.
  constexpr uint64_t below(uint64_t n) {
    if (n >> 32) return (*this)() % n;
    return ((*this)() >> 32) * n >> 32;
  }

  // A number in [0, 1), or in [low, high).
  constexpr double uniform() { return static_cast<double>((*this)() >> 11) * 0x1.0p-53; }
  constexpr double uniform(double low, double high) { return low + (high - low) * uniform(); }
  bool chance(double p) { return uniform() < p; }  // true with probability p

  // A sample of the standard normal distribution.
  double normal() {
    const double u = 1.0 - uniform();
    return std::sqrt(-2.0 * std::log(u)) * std::cos(6.283185307179586 * uniform());
  }

 private:
  uint64_t state_;
};

// The Fisher-Yates shuffle. Unlike with std::shuffle, a seed gives the same order everywhere.
template <class Range>
void shuffle(Range& range, Random& random) {
  for (size_t i = range.size(); i > 1; --i) std::swap(range[i - 1], range[random.below(i)]);
}

}  // namespace hemiola
