// One process of a simulated node. A restarted node gets a new one.
#pragma once

#include <functional>
#include <memory>

#include "hemiola/runtime/node/node.h"

namespace hemiola::runtime {

// `instance` numbers the processes of the whole simulation from 1.
ClusterOptions simulated_cluster(const EngineConfig& config, NodeId self, uint64_t instance);

class SimulatedNode {
 public:
  struct Options {
    ClusterOptions cluster;  // usually from simulated_cluster()
    std::function<NodeCounters()> counters = {};
    // If set, the run is recorded.
    std::function<Instant()> now = {};
    record::RecordSabotage record_sabotage = {};
    Node::Attachment attachment = {};
    transfer::Options transfer = {};
  };

  // Runs `work` in each worker up to the end of its declarations, and rethrows its exceptions.
  // `setup` must outlive this.
  SimulatedNode(const NodeSetup& setup, std::function<void(Run&)> work, Options options);
  // REQUIRES: the World is destroyed, or World::run() has returned.
  ~SimulatedNode();

  // For World::add_node().
  std::unique_ptr<NodeCore> take_core() { return std::move(core_); }
  void serve(WorkerPort& port) { node_.serve(port); }

  Node& node() { return node_; }

 private:
  const std::function<void(Run&)> work_;
  Node node_;
  std::unique_ptr<NodeCore> core_;
};

}  // namespace hemiola::runtime
