// A node's place in the job.
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"

namespace hemiola {

// All nodes have the same numbers, except `self`.
struct Place {
  NodeId self;
  uint32_t nodes = 1;
  uint32_t workers_per_node = 1;
  // Nodes that leave and still hand over their state (core/membership.h). They are numbered after
  // the others, and own nothing.
  uint32_t leaving = 0;

  uint32_t parties() const { return nodes + leaving; }
  bool leaves() const { return self.value >= nodes; }

  WorkerId first_worker() const { return WorkerId{self.value * workers_per_node}; }
  NodeId node_of(WorkerId worker) const { return NodeId{worker.value / workers_per_node}; }
  uint32_t workers() const { return nodes * workers_per_node; }
};

}  // namespace hemiola
