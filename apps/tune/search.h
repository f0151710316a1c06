// Minimises a function that is expensive to evaluate and has no gradient, such as the validation
// error of a model as a function of its hyperparameters.
//
// It is a coordinate search. For one coordinate after the other it tries a step forward, a step
// back, and, if neither is better, the minimum of the parabola through the three values. Each
// coordinate has its own step size, which starts at 0.2. It grows if the step forward or back was
// better, and shrinks otherwise. The search ends when all step sizes are below 0.04.
//
// Source: Hooke, Jeeves: "Direct Search" Solution of Numerical and Statistical Problems (JACM
// 1961), the exploratory moves.
#pragma once

#include <cmath>
#include <functional>
#include <limits>
#include <vector>

namespace hemiola {

// Every coordinate is between 0 and 1.
using Point = std::vector<double>;

// Worse than any finite value. To end the search early, the function being minimised returns this
// value from all further calls.
inline constexpr double kNoValue = std::numeric_limits<double>::infinity();

// Whether `value` is lower than `than` by at least 0.05 %. A smaller difference counts as noise.
inline bool is_clearly_less(double value, double than) {
  return than == kNoValue ? value < than : value < than - 5e-4 * std::abs(than);
}

// Evaluates `start` first, and never a point outside the unit cube. Returns the best point.
Point search(Point start, const std::function<double(const Point&)>& value);

}  // namespace hemiola
