// Models how long work takes on each simulated computer, including stragglers. A step of work is
// any one computation whose duration a worker (a training thread) reports to the simulator, such as
// a training step.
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

  // How long a step of work takes on the node, if it takes `cost` at speed 1. Each worker passes
  // its own random generator as `chance`, so that its stalls do not depend on the other workers.
  Duration time_for(Duration cost, NodeId node, Random& chance) const;

  // Throws Error if a field is out of range, such as a speed of 0 or a probability above 1.
  void validate() const;
};

}  // namespace hemiola::sim
