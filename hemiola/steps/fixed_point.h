// The range of the fixed-point numbers in which a gradient tensor is summed.
//
// A sum of 64-bit integers does not depend on the order of its terms, but all nodes must agree on
// the unit before they have seen the values. It is a power of two, chosen for each tensor from the
// largest value of earlier steps. If the actual largest value overflows or keeps too few bits, the
// step is repeated with a range that fits. That decision depends only on the micro-batches, so the
// result is still the same for any number of nodes.
//
// Magnitudes are biased IEEE exponents: a value with the exponent e is below 2^(e - 126).
#pragma once

#include <cstdint>

namespace hemiola::steps {

// The exponent of the largest value that was contributed to a tensor.
using Exponent = int16_t;
inline constexpr Exponent kUnused = -1;      // no micro-batch has contributed
inline constexpr Exponent kAllZero = 0;      // all values are zero or denormal
inline constexpr Exponent kNotFinite = 255;  // infinity or NaN

struct Range {
  // A range has room for values up to 2^10 times the largest value of the previous step.
  static constexpr int kHeadroom = 10;
  // As an integer, the largest value must have at least this many bits, which is a few more than a
  // float has.
  static constexpr int kMinBits = 28;
  // `limit` falls by at most this much per step, so one step with small gradients does not cause an
  // overflow in the next.
  static constexpr int kShrinkPerStep = 2;
  // The smallest `limit`. The conversion to an integer shifts the mantissa, and with this or any
  // higher limit it shifts out all bits of a zero or a denormal, so that these become 0.
  static constexpr int kMinLimit = 63;

  // The largest exponent that fits. Before the first step, gradients are assumed to be about 1.
  int16_t limit = 127 + kHeadroom;

  static Range around(Exponent largest);

  // The exponent of the floats that become integers between 2^62 and 2^63. It is limit +
  // ceil(log2(terms)), which leaves room for a sum of `terms` values.
  int top(uint32_t terms) const;
  // The value of the integer 1.
  double unit(uint32_t terms) const;
  // Whether the sum neither overflows nor loses too many bits. A loss is accepted if
  // around(largest) would keep no more of them.
  bool fits(Exponent largest, uint32_t terms) const;
  // The range for the next step, given the largest exponent of this step.
  Range after(Exponent largest) const;

  bool operator==(const Range&) const = default;
};

constexpr bool has_sum(Exponent largest) { return largest != kUnused && largest != kNotFinite; }

}  // namespace hemiola::steps
