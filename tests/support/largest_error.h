// Test oracles often keep the largest of many errors. std::max(largest, error) would ignore an
// error that is NaN, so a result that is all NaN would look perfect.
#pragma once

#include <algorithm>
#include <cmath>

namespace hemiola::test {

// Returns the larger of the two, or infinity if `error` is NaN.
template <class Number>
Number larger_error(Number largest, Number error) {
  return std::isnan(error) ? static_cast<Number>(INFINITY) : std::max(largest, error);
}

}  // namespace hemiola::test
