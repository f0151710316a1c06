// Looks for the least value of a function that is expensive to ask, such as the error of a model by
// its settings. Asks for one coordinate after the other: a step up, a step down, and if neither is
// better, the lowest point of the parabola through the three values. Steps that succeed grow,
// others shrink, until they are too small to matter.
//
// Source: Hooke, Jeeves: "Direct Search" Solution of Numerical and Statistical Problems (JACM
// 1961), the exploratory moves.
#pragma once

#include <cmath>
#include <functional>
#include <limits>
#include <vector>

namespace hemiola {

// Coordinates from 0 to 1.
using Point = std::vector<double>;

// Worse than all values. If all further ones are this, a search soon ends.
inline constexpr double kNoValue = std::numeric_limits<double>::infinity();

// Whether a value is less by more than chance. Nothing is changed for less.
inline bool is_less(double value, double than) {
  return than == kNoValue ? value < than : value < than - 5e-4 * std::abs(than);
}

// Asks for `start` first, and never outside of 0 to 1. Returns the best point.
Point search(Point start, const std::function<double(const Point&)>& value);

}  // namespace hemiola
