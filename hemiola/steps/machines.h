// Finds out, in each generation, which nodes can read each other's memory. Such a group is called a
// machine here, and its nodes are *neighbours*.
//
// The leader gathers and broadcasts the nodes' memory addresses twice. After the first round, a
// node maps the segments on its machine. If any of that fails, it withdraws its address in the
// second round, and is a machine by itself.
#pragma once

#include <map>
#include <vector>

#include "hemiola/core/memory/shared_memory.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/steps/options.h"

namespace hemiola::steps {

class Machines {
 public:
  // `memory` must outlive this. If it is null, as it must then be on all nodes, nothing is sent.
  Machines(NodeId self, uint32_t nodes, SharedMemory* memory, Sabotage sabotage);

  void start(Outbox& out);
  void on_message(const Envelope& message, Outbox& out);

  // Until then there are no machines, and neighbours() may include nodes that will withdraw.
  bool are_known() const { return !nodes_of_.empty(); }
  size_t count() const { return nodes_of_.size(); }
  size_t own() const { return own_; }
  const std::vector<NodeId>& nodes_of(size_t machine) const { return nodes_of_[machine]; }
  // With their segments.
  const std::map<NodeId, MappedSegment>& neighbours() const { return neighbours_; }

 private:
  bool map_neighbours(const std::vector<MemoryAddress>& addresses);
  void group(const std::vector<MemoryAddress>& addresses);

  const NodeId self_;
  const uint32_t nodes_;
  SharedMemory* const memory_;
  const Sabotage sabotage_;
  std::map<NodeId, MemoryAddress> gathered_;  // on the leader, in the current round
  bool is_second_round_ = false;
  std::vector<std::vector<NodeId>> nodes_of_;
  size_t own_ = 0;
  std::map<NodeId, MappedSegment> neighbours_;
};

}  // namespace hemiola::steps
