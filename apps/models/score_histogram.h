// Computes the area under the ROC curve (AUC) in a distributed evaluation. The exact value would
// need all scores in one place to sort them. Instead each worker counts the scores of either class
// in fixed bins, and the histograms are added up. Two scores in the same bin count as a tie.
#pragma once

#include <span>

namespace hemiola {

class ScoreHistogram {
 public:
  static constexpr size_t kBins = 4096;
  static constexpr size_t kSums = 2 * kBins;
  // Bins are narrow near 0 and wider outwards. Scores beyond +-kReach go to the outermost bins.
  static constexpr double kReach = 16;

  // Counts a score in `sums`, which holds the histograms of both classes. REQUIRES: sums.size() ==
  // kSums.
  static void add(std::span<double> sums, double score, bool positive);

  // Returns a negative number if one of the classes is missing.
  static double auc(std::span<const double> sums);
};

}  // namespace hemiola
