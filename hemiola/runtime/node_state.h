// What a node trains, and its state machines, across changes of the membership. That is either
// tables, or replicas, or the sums of a model that the program holds (exact_steps.h).
//
// Each change of the membership begins a new *generation* (generation.h), in which the node gets
// new tables and new state machines. This class takes from the old ones what must survive, gives it
// to the new ones, and builds the NodeGeneration for the workers. Before the job has begun it fills
// the tables with initial values or from a checkpoint instead.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "hemiola/core/node_core.h"
#include "hemiola/runtime/checkpoint_restore.h"
#include "hemiola/runtime/declarations.h"
#include "hemiola/runtime/generation.h"
#include "hemiola/steps/state_machine.h"
#include "hemiola/table/state_machine.h"

namespace hemiola::runtime {

class NodeState {
 public:
  // What is kept on disk; all may be unset.
  struct Storage {
    const Resumed* resumed = nullptr;
    // Finds the rows that all nodes have lost. Without it they get their initial values.
    std::function<std::unique_ptr<RowSource>()> lost_rows = {};
  };

  // The arguments must outlive it. It makes the tables for the first membership at once, assuming
  // that the node's rank (its position among the members) will be `self`. `large_bytes`: as in
  // TableOptions.
  NodeState(const EngineConfig& config, const Declarations& declared, NodeId self,
            size_t large_bytes, const steps::Tuning& tuning);

  // Replaces the state machines of shared state in `core`. REQUIRES: no worker runs.
  void renew(NodeCore& core, const Membership& membership, const Storage& storage,
             const steps::ClusterLink& cluster);

  // nullptr before the first membership, and in a node that is leaving.
  NodeGeneration* generation() const { return generation_.get(); }
  // Whether the run's results have been written. REQUIRES: no worker runs.
  Concluded concluded() const { return generation_ ? generation_->concluded : concluded_; }

 private:
  void end_generation();
  void make_tables(const Place& place, const Membership& membership = {},
                   const TableHandoverState& before = {});
  void make_replicas(NodeCore& core, const Membership& membership, const Resumed* resumed);
  void start_steps(const Resumed* resumed);
  void make_steps(NodeCore& core, const Membership& membership, const steps::ClusterLink& cluster);
  // If not, the tables only serve for barriers, and each generation starts with new ones.
  bool trains_tables() const { return !replicas_ && !steps_; }
  void leave(NodeCore& core, TableRestore restore);

  const EngineConfig& config_;
  const Declarations& declared_;
  const NodeId self_;
  const size_t large_bytes_;
  const Sampling sampling_;

  Membership membership_;  // of the present state machines
  std::unique_ptr<TableSet> tables_;
  std::unique_ptr<ReplicaSet> replicas_;
  std::unique_ptr<steps::NodeSteps> steps_;
  std::unique_ptr<RowSource> lost_rows_;
  std::unique_ptr<NodeGeneration> generation_;
  std::vector<WorkerTotals> earlier_;  // by local worker
  Concluded concluded_ = Concluded::not_yet;
};

}  // namespace hemiola::runtime
