// Draws ranks k = 1 .. n with probability proportional to 1 / k^skew, exactly and without lookup
// tables. See W. Hörmann, G. Derflinger, "Rejection-inversion to generate variates from monotone
// discrete distributions", ACM TOMACS 6(3), 1996.
#pragma once

#include <cstdint>

#include "hemiola/core/random.h"

namespace hemiola {

class Zipf {
 public:
  // REQUIRES: n > 0, skew >= 0 (0: all ranks are equally likely).
  Zipf(uint64_t n, double skew);

  uint64_t operator()(Random& random) const;

  uint64_t n() const { return n_; }

 private:
  // The integral of x^-skew from 1 to x, and its inverse.
  double integral(double x) const;
  double inverse(double area) const;
  double weight(double k) const;  // k^-skew

  uint64_t n_;
  double skew_;
  double low_ = 0, high_ = 0;  // the range of the uniform number
  // A rank k is accepted without the test if k - x is at most this.
  double accept_threshold_ = 0;
};

// A permutation of 0 .. n-1 that maps consecutive numbers about 0.618 n apart (modulo n), so that
// frequent items do not all have small ids. A pure function of (n, seed). REQUIRES: 0 < n < 2^32.
class Scatter {
 public:
  Scatter(uint64_t n, uint64_t seed);
  uint64_t operator()(uint64_t i) const { return (i * factor_ + shift_) % n_; }

 private:
  uint64_t n_;
  uint64_t factor_ = 1;  // coprime to n
  uint64_t shift_ = 0;
};

}  // namespace hemiola
