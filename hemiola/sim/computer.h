// Models how long work takes on each simulated computer. A step of work is one call of spend().
#pragma once

#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/core/types.h"

namespace hemiola::sim {

struct ComputerModel {
  std::vector<double> speeds;  // by NodeId: 2 is twice as fast; unlisted nodes have speed 1
  double spread = 0;           // each step of work takes up to this fraction longer or shorter
  double slow_chance = 0;      // this fraction of the steps takes slow_factor times as long
  double slow_factor = 2;
  double stall_chance = 0;  // this fraction of the steps is interrupted for `stall`
  Duration stall = milliseconds(50);

  double speed(NodeId node) const { return node.value < speeds.size() ? speeds[node.value] : 1.0; }

  // `cost` is the time at speed 1. Each worker has its own `chance`, so its stalls are independent.
  Duration time_for(Duration cost, NodeId node, Random& chance) const;

  // Throws Error if a field is out of range.
  void validate() const;
};

}  // namespace hemiola::sim
