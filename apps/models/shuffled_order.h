// A pseudo-random permutation of 0 .. n-1, which is the order of the examples in an epoch. It is
// computed and not stored, so it needs no memory and any thread can evaluate any part of it.
//
// An index is written as two digits whose bases are about sqrt(n). A Feistel network scrambles
// these digits, and is applied again until the result is below n (Black, Rogaway: Ciphers with
// Arbitrary Finite Domains, CT-RSA 2002, method 3).
#pragma once

#include <array>
#include <cmath>
#include <cstdint>

#include "hemiola/core/random.h"

namespace hemiola {

class ShuffledOrder {
 public:
  // REQUIRES: 0 < n < 2^32.
  ShuffledOrder(uint64_t n, uint64_t seed, uint64_t epoch) : n_(n) {
    low_ = static_cast<uint64_t>(std::ceil(std::sqrt(static_cast<double>(n))));
    high_ = (n + low_ - 1) / low_;
    for (uint64_t r = 0; r < keys_.size(); ++r) keys_[r] = mix(seed, epoch, r);
  }

  // The example at position i of the order.
  uint64_t operator[](uint64_t i) const {
    do {
      uint64_t high = i / low_, low = i % low_;
      for (size_t r = 0; r < keys_.size(); r += 2) {
        high = (high + (mix(keys_[r] ^ low) >> 32)) % high_;
        low = (low + (mix(keys_[r + 1] ^ high) >> 32)) % low_;
      }
      i = high * low_ + low;
    } while (i >= n_);
    return i;
  }

 private:
  uint64_t n_, low_, high_;       // low_ and high_ are the bases of the low and the high digit
  std::array<uint64_t, 6> keys_;  // one for each round of the network
};

}  // namespace hemiola
