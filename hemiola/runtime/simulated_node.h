// One process of a node in the simulator. simulate() makes one for every start of a node; tests
// that need their own World (the simulated network and clock) use it directly.
#pragma once

#include <functional>
#include <memory>

#include "hemiola/runtime/node.h"

namespace hemiola::runtime {

// The options of a simulated node's protocol for joining the job and coordinating it. `instance`
// counts the processes from 1, so that a restarted node differs from its predecessor.
ClusterOptions simulated_cluster(const EngineConfig& config, NodeId self, uint64_t instance);

class SimulatedNode {
 public:
  struct Options {
    ClusterOptions cluster;
    // Asks this node to leave the job.
    std::function<void()> leave = {};
    std::function<NodeCounters()> counters = {};
    // The simulator's time. If it is set, the run is recorded (record/record.h).
    std::function<Instant()> now = {};
    record::RecordSabotage record_sabotage = {};
    // How this node takes part in the run, for example whether it joins late.
    Node::Attachment attachment = {};
  };

  // Runs `work` in each worker until it has declared its tables and model. Throws what it has
  // thrown until then. `setup` must outlive this.
  SimulatedNode(const NodeSetup& setup, std::function<void(Run&)> work, Options options);
  // REQUIRES: the World is destroyed, or has ended.
  ~SimulatedNode();

  // What World::add_node() needs: the node's state machines, and the function that each of its
  // workers runs.
  std::unique_ptr<NodeCore> take_core() { return std::move(core_); }
  void serve(WorkerPort& port) { node_.serve(port); }

  Node& node() { return node_; }

 private:
  const std::function<void(Run&)> work_;
  Node node_;
  std::unique_ptr<NodeCore> core_;
};

}  // namespace hemiola::runtime
