// Computes the area under the ROC curve (AUC) in a distributed evaluation. The exact value would
// need the classifier's scores of all examples on one node to sort them. Instead each worker counts
// the scores of its positive and of its negative examples in two histograms with fixed bins, and
// the histograms are added up. A score is a logit, not a probability. Two scores in the same bin
// count as a tie.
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

  // Counts an example's score in `sums`, which holds the histograms of both classes. `positive` is
  // the example's true class. REQUIRES: sums.size() == kSums.
  static void add(std::span<double> sums, double score, bool positive);

  // Returns the AUC of the histograms in `sums`, or a negative number if one class has no examples.
  static double auc(std::span<const double> sums);
};

}  // namespace hemiola
