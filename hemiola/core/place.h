// A node's place in the job during one generation. Nodes are numbered by their position in the
// membership, and all members have the same number of workers.
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"

namespace hemiola {

// All fields except `self` are the same on all nodes.
struct Place {
  NodeId self;
  uint32_t nodes = 1;  // the number of members; leaving nodes are not members
  uint32_t workers_per_node = 1;
  // Leaving nodes still run the protocols, in order to send what they hold to the members.
  uint32_t leaving = 0;

  uint32_t participants() const { return nodes + leaving; }
  bool leaves() const { return self.value >= nodes; }

  WorkerId first_worker() const { return WorkerId{self.value * workers_per_node}; }
  NodeId node_of(WorkerId worker) const { return NodeId{worker.value / workers_per_node}; }
  uint32_t workers() const { return nodes * workers_per_node; }
};

}  // namespace hemiola
