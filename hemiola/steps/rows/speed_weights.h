// The nodes' relative speeds, by which they share the rows. Moving rows costs time, so a weight
// follows the measurements only if they have been far from it, on the same side, for a while.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola::steps {

class SpeedWeights {
 public:
  explicit SpeedWeights(size_t nodes) : nodes_(nodes) {}

  // Call this once per step, with each node's time for a micro-batch, or 0 if that is unknown.
  // Times from an earlier generation `have_lasted`. Returns whether a weight has changed.
  bool update(std::span<const double> micro_batch_seconds, Instant now, bool have_lasted = false);
  double of(size_t node) const { return nodes_[node].weight; }

 private:
  struct Node {
    double weight = 1;
    // The steps in a row in which it has been off, and the sum of the logarithms of the factors.
    uint32_t steps = 0;
    double deviations = 0;
    Instant since;
    double patience = 1;  // doubles with each change, so an unsteady node settles down
  };

  std::vector<Node> nodes_;
};

}  // namespace hemiola::steps
