// The range of the fixed-point numbers in which a gradient tensor is summed over the micro-batches
// of a training step.
//
// Floating-point addition rounds, so a sum depends on the order of its terms. Integer addition does
// not. Each value is therefore converted to a 64-bit integer, and all nodes must agree on the unit
// before they have seen the values. The unit is a power of two that is chosen for each tensor from
// the largest value of earlier steps, with room to grow.
//
// Afterwards the nodes know the largest value that there really was. If it was too large for the
// range, or so small that too few bits were left for it, the step is repeated with a range that
// fits. That verdict depends only on the micro-batches and not on who computed them, so the result
// is still the same for any number of nodes.
//
// Sizes are measured as the biased exponent of an IEEE float: a value with the exponent e is below
// 2^(e - 126).
#pragma once

#include <cstdint>

namespace hemiola::steps {

// The exponent of the largest value that was contributed to a tensor.
using Exponent = int16_t;
inline constexpr Exponent kUnused = -1;      // no micro-batch has contributed
inline constexpr Exponent kAllZero = 0;      // or denormal
inline constexpr Exponent kNotFinite = 255;  // infinity or NaN

struct Range {
  // Values up to 2^10 times the largest recent one fit.
  static constexpr int kHeadroom = 10;
  // The largest value must keep this many bits, which is a few more than a float has.
  static constexpr int kMinBits = 28;
  // A range shrinks by this many bits per step, so one step with small gradients does not cause an
  // overflow in the next.
  static constexpr int kShrinkPerStep = 2;
  // With at least this limit, the conversion shifts out the whole mantissa of a zero or a denormal.
  static constexpr int kMinLimit = 63;

  // The largest exponent that fits. Before the first step, gradients are assumed to be about 1.
  int16_t limit = 127 + kHeadroom;

  // A range for values whose largest has this exponent.
  static Range around(Exponent largest);

  // Returns the exponent of a value that would be converted to an integer between 2^62 and 2^63. It
  // is limit + ceil(log2(terms)), which leaves room for a sum of `terms` values.
  int top(uint32_t terms) const;
  // The value of the integer 1.
  double unit(uint32_t terms) const;
  bool fits(Exponent largest, uint32_t terms) const;
  // The range for the next step.
  Range after(Exponent largest) const;

  bool operator==(const Range&) const = default;
};

// Whether a tensor whose largest exponent is `largest` has a sum to compute.
constexpr bool has_sum(Exponent largest) { return largest != kUnused && largest != kNotFinite; }

}  // namespace hemiola::steps
