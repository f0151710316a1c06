#include "hemiola/steps/fixed_point.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace hemiola::steps {
namespace {

constexpr int kIntegerBits = 63;

bool says_nothing_about_size(Exponent largest) { return !has_sum(largest) || largest == kAllZero; }

}  // namespace

Range Range::around(Exponent largest) {
  return {static_cast<int16_t>(std::max(largest + kHeadroom, kMinLimit))};
}

int Range::top(uint32_t terms) const { return limit + static_cast<int>(std::bit_width(terms - 1)); }

double Range::unit(uint32_t terms) const {
  return std::ldexp(1.0, top(terms) - 126 - kIntegerBits);
}

bool Range::fits(Exponent largest, uint32_t terms) const {
  if (says_nothing_about_size(largest)) return true;
  if (largest > limit) return false;
  const bool is_finest = limit <= around(largest).limit;
  return is_finest || kIntegerBits - (top(terms) - largest) >= kMinBits;
}

Range Range::after(Exponent largest) const {
  if (says_nothing_about_size(largest)) return *this;
  return {std::max(around(largest).limit, static_cast<int16_t>(limit - kShrinkPerStep))};
}

}  // namespace hemiola::steps
