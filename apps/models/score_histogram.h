// Approximates the AUC from two histograms that workers can add up, because the exact value would
// need all scores on one node. Scores are logits, and two in the same bin count as a tie.
#pragma once

#include <span>

namespace hemiola {

class ScoreHistogram {
 public:
  static constexpr size_t kBins = 4096;       // in each histogram
  static constexpr size_t kSums = 2 * kBins;  // the counters of both histograms
  // Bins are narrow near the score 0 and wider further away. Scores beyond +-kReach go to the
  // outermost bins.
  static constexpr double kReach = 16;

  // `positive` is the true class. REQUIRES: sums.size() == kSums.
  static void add(std::span<double> sums, double score, bool positive);

  // Returns a negative number if one class has no examples.
  static double auc(std::span<const double> sums);
};

}  // namespace hemiola
