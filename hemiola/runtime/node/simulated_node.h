// The simulator runs all nodes of a training job inside one real process, in virtual time. A
// SimulatedNode stands for one process of a node, so a node that is restarted gets a new one. The
// simulator's entry point, simulate(), creates them. Tests that need their own World (the simulated
// network and clock) create them directly.
#pragma once

#include <functional>
#include <memory>

#include "hemiola/runtime/node/node.h"

namespace hemiola::runtime {

// Returns the options of a simulated node's cluster membership protocol. `instance`
// numbers the processes of the whole simulation from 1, so that a restarted node differs from its
// predecessor.
ClusterOptions simulated_cluster(const EngineConfig& config, NodeId self, uint64_t instance);

class SimulatedNode {
 public:
  struct Options {
    ClusterOptions cluster;  // usually from simulated_cluster()
    // A worker (training thread) calls this to ask that its node leave the job gracefully.
    std::function<void()> leave = {};
    // Returns the node's totals of messages, bytes sent and processor time, for the final results.
    std::function<NodeCounters()> counters = {};
    // Returns the simulator's time. If it is set, the node collects the time series from which the
    // performance report is made (record/record.h).
    std::function<Instant()> now = {};
    // Deliberately breaks the collection of these time series, to show that a test detects the
    // defect.
    record::RecordSabotage record_sabotage = {};
    // How this node takes part in the job, for example whether it joins after training has begun.
    Node::Attachment attachment = {};
  };

  // `work` is the training program, and its argument is a worker's handle on Hemiola's API. The
  // constructor runs the program in each worker until it has declared its model and the model's
  // tables (matrices of parameters), and rethrows any exception from that part. `setup` has the
  // job's configuration, and must outlive this object.
  SimulatedNode(const NodeSetup& setup, std::function<void(Run&)> work, Options options);
  // REQUIRES: the World is destroyed, or World::run() has returned.
  ~SimulatedNode();

  // What World::add_node() needs: the state machines that implement the node's protocols, and the
  // function that each of its workers runs. `port` is a worker's interface to these state machines.
  std::unique_ptr<NodeCore> take_core() { return std::move(core_); }
  void serve(WorkerPort& port) { node_.serve(port); }

  Node& node() { return node_; }

 private:
  const std::function<void(Run&)> work_;
  Node node_;
  std::unique_ptr<NodeCore> core_;
};

}  // namespace hemiola::runtime
