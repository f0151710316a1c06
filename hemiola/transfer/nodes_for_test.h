// Simulated nodes that have nothing but transfer::StateMachine and one worker.
#pragma once

#include "hemiola/sim/toy_for_test.h"
#include "hemiola/transfer/files.h"
#include "hemiola/transfer/state_machine.h"

namespace hemiola::test {

class TransferNodes {
 public:
  explicit TransferNodes(uint32_t nodes, sim::WorldOptions world_options = {},
                         transfer::Options options = {})
      : world(std::move(world_options)), membership(sim::membership_of(nodes, 1)) {
    for (NodeId node{0}; node.value < nodes; ++node.value) {
      auto core = std::make_unique<NodeCore>(node);
      auto machine = std::make_unique<transfer::StateMachine>(node, node.value, options);
      machines.push_back(machine.get());
      core->add(StateMachineId::transfer, std::move(machine));
      world.add_node(std::move(core), [this, node](WorkerPort& port) { main_(node.value, port); });
    }
    world.start_without_cluster(membership);
  }

  // Returns whether all workers have finished.
  bool run(std::function<void(uint32_t rank, WorkerPort&)> main) {
    main_ = std::move(main);
    return world.run().finished;
  }
  void barrier(WorkerPort& port) {
    const size_t all = (arrivals_++ / machines.size() + 1) * machines.size();
    while (arrivals_ < all) port.sleep(microseconds(100));
  }

  sim::World world;
  const Membership membership;
  std::vector<transfer::StateMachine*> machines;

 private:
  std::function<void(uint32_t, WorkerPort&)> main_;
  size_t arrivals_ = 0;
};

}  // namespace hemiola::test
