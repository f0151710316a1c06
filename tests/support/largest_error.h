// std::max(largest, error) ignores a NaN error, so a result that is all NaN would look perfect.
#pragma once

#include <algorithm>
#include <cmath>

namespace hemiola::test {

template <class Number>
Number larger_error(Number largest, Number error) {
  return std::isnan(error) ? static_cast<Number>(INFINITY) : std::max(largest, error);
}

}  // namespace hemiola::test
