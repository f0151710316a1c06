// For tests that drive the simulated world themselves, which simulate() does not allow.
#pragma once

#include <deque>

#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/sim/world.h"

namespace hemiola::runtime {

// Creates the job's nodes in `nodes`, which must outlive `world`.
inline void add_nodes(sim::World& world, std::deque<SimulatedNode>& nodes, const NodeSetup& setup,
                      const std::function<void(Run&)>& program,
                      const std::function<void()>& before_summary = {}) {
  for (NodeId id{0}; id.value < setup.settings.nodes(); ++id.value) {
    SimulatedNode& node = nodes.emplace_back(
        setup, program,
        SimulatedNode::Options{
            .cluster = simulated_cluster(setup.engine(), id, id.value + 1),
            .attachment = {.flags = setup.flags, .before_summary = before_summary}});
    world.add_node(node.take_core(), [&node](WorkerPort& port) { node.serve(port); });
  }
}

}  // namespace hemiola::runtime
