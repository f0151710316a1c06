#include "tune/search.h"

#include <algorithm>
#include <cmath>

namespace hemiola {
namespace {

constexpr double kFirstStep = 0.2, kLastStep = 0.04;
constexpr double kGrowth = 1.4, kShrinkage = 0.25;

// The position of the minimum of the parabola with these values at -1, 0 and 1.
// REQUIRES: `middle` is the smallest.
double parabola_minimum(double left, double middle, double right) {
  const double curvature = left + right - 2 * middle;
  return std::isfinite(curvature) && curvature > 0 ? (left - right) / (2 * curvature) : 0;
}

}  // namespace

Point search(Point start, const std::function<double(const Point&)>& value) {
  Point best = std::move(start);
  double best_value = value(best);
  // Evaluates `best` with coordinate i set to `at`, and moves there if that is better.
  const auto try_point = [&](size_t i, double at) {
    if (at < 0 || at > 1 || at == best[i]) return kNoValue;
    Point candidate = best;
    candidate[i] = at;
    const double found = value(candidate);
    if (is_clearly_less(found, best_value)) best_value = found, best = std::move(candidate);
    return found;
  };
  std::vector<double> steps(best.size(), kFirstStep);
  const auto is_large_enough = [](double step) { return std::abs(step) >= kLastStep; };
  for (size_t i = 0; std::any_of(steps.begin(), steps.end(), is_large_enough);
       i = (i + 1) % steps.size()) {
    double& step = steps[i];
    const double from = best[i], before = best_value;
    const double ahead = try_point(i, from + step);
    if (best_value < before) {
      step *= kGrowth;
      continue;
    }
    const double behind = try_point(i, from - step);
    if (best_value < before) {
      step *= -kGrowth;
      continue;
    }
    try_point(i, from + step * parabola_minimum(behind, before, ahead));
    step *= kShrinkage;
  }
  return best;
}

}  // namespace hemiola
