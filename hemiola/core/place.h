// A node's position among the nodes and workers of one generation. Nodes are numbered by their
// position in the membership here (core/membership.h), and all have the same number of workers.
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"

namespace hemiola {

// All fields except `self` are the same on all nodes.
struct Place {
  NodeId self;
  uint32_t nodes = 1;
  uint32_t workers_per_node = 1;
  // The number of leaving nodes, which own nothing but still hand over their state. They are
  // numbered after the members.
  uint32_t leaving = 0;

  uint32_t parties() const { return nodes + leaving; }
  bool leaves() const { return self.value >= nodes; }

  WorkerId first_worker() const { return WorkerId{self.value * workers_per_node}; }
  NodeId node_of(WorkerId worker) const { return NodeId{worker.value / workers_per_node}; }
  uint32_t workers() const { return nodes * workers_per_node; }
};

}  // namespace hemiola
