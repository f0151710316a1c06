// A Place tells the code of a distributed protocol which node it runs on, and how many nodes and
// workers there are. It is valid until the next change of the membership, which is the ordered list
// of the job's nodes (its members). In a Place, nodes are numbered from 0 by their position in the
// membership (core/membership.h), and all members have the same number of workers.
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"

namespace hemiola {

// All fields except `self` are the same on all nodes.
struct Place {
  NodeId self;         // the number of this node
  uint32_t nodes = 1;  // the number of members; leaving nodes are not members
  uint32_t workers_per_node = 1;
  // The number of leaving nodes, which are shutting down gracefully. They are no longer responsible
  // for any of the model's parameters, but still run the protocols in order to send what they hold
  // to the members. They are numbered after the members.
  uint32_t leaving = 0;

  uint32_t participants() const { return nodes + leaving; }  // members and leaving nodes
  bool leaves() const { return self.value >= nodes; }        // this node is leaving

  // Workers are numbered across the job, node by node. Returns the first one of this node.
  WorkerId first_worker() const { return WorkerId{self.value * workers_per_node}; }
  NodeId node_of(WorkerId worker) const { return NodeId{worker.value / workers_per_node}; }
  uint32_t workers() const { return nodes * workers_per_node; }
};

}  // namespace hemiola
