#include "tune/search.h"

#include <algorithm>
#include <cmath>

namespace hemiola {
namespace {

constexpr double kFirstStep = 0.2, kLastStep = 0.04;
constexpr double kGrowth = 1.4, kShrinkage = 0.25;

// Where a parabola is lowest that has these values at -1, 0 and 1. REQUIRES: `middle` is least.
double lowest(double left, double middle, double right) {
  const double bend = left + right - 2 * middle;
  return std::isfinite(bend) && bend > 0 ? (left - right) / (2 * bend) : 0;
}

}  // namespace

Point search(Point start, const std::function<double(const Point&)>& value) {
  Point best = std::move(start);
  double least = value(best);
  // Goes there if it is better.
  const auto look = [&](size_t i, double at) {
    if (at < 0 || at > 1 || at == best[i]) return kNoValue;
    Point there = best;
    there[i] = at;
    const double found = value(there);
    if (is_less(found, least)) least = found, best = std::move(there);
    return found;
  };
  std::vector<double> steps(best.size(), kFirstStep);
  const auto matters = [](double step) { return std::abs(step) >= kLastStep; };
  for (size_t i = 0; std::any_of(steps.begin(), steps.end(), matters); i = (i + 1) % steps.size()) {
    double& step = steps[i];
    const double from = best[i], before = least;
    const double ahead = look(i, from + step);
    if (least < before) {
      step *= kGrowth;
      continue;
    }
    const double behind = look(i, from - step);
    if (least < before) {
      step *= -kGrowth;
      continue;
    }
    look(i, from + step * lowest(behind, before, ahead));
    step *= kShrinkage;
  }
  return best;
}

}  // namespace hemiola
