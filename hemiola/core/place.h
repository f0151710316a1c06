// A Place tells a protocol which node it runs on, and how many nodes and workers there are. It
// holds for one generation, the time between two changes of the membership (the set of nodes in the
// job). Here nodes are numbered from 0 by their position in the membership (core/membership.h), and
// all have the same number of workers.
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"

namespace hemiola {

// All fields except `self` are the same on all nodes.
struct Place {
  NodeId self;
  uint32_t nodes = 1;
  uint32_t workers_per_node = 1;
  // The number of leaving nodes, which are shutting down gracefully. They own no rows of the model
  // any more, but still hand over their state. They are numbered after the members.
  uint32_t leaving = 0;

  uint32_t parties() const { return nodes + leaving; }  // members and leaving nodes
  bool leaves() const { return self.value >= nodes; }   // this node is leaving

  WorkerId first_worker() const { return WorkerId{self.value * workers_per_node}; }
  NodeId node_of(WorkerId worker) const { return NodeId{worker.value / workers_per_node}; }
  uint32_t workers() const { return nodes * workers_per_node; }
};

}  // namespace hemiola
