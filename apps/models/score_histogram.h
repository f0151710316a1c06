// The area under the ROC curve, from counts that workers can add up. Scores are counted in bins, by
// class; two scores in the same bin count as equal.
#pragma once

#include <span>

namespace hemiola {

class ScoreHistogram {
 public:
  static constexpr size_t kBins = 4096;
  static constexpr size_t kSums = 2 * kBins;
  // Bins are narrow near 0 and wider outwards. Scores beyond +-kReach are in the last ones.
  static constexpr double kReach = 16;

  // REQUIRES: sums.size() == kSums.
  static void add(std::span<double> sums, double score, bool positive);

  // Negative if one of the classes is missing.
  static double auc(std::span<const double> sums);
};

}  // namespace hemiola
