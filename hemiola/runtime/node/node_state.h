// Carries a node's tables, replicas and steps from one membership to the next.
//
// A state machine is built for a fixed set of nodes. For each generation this takes the model out
// of the old machines, and builds new ones and the NodeGeneration. Before training has begun, the
// model gets its initial values or those of a checkpoint instead.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "hemiola/core/node_core.h"
#include "hemiola/runtime/files/checkpoint_restore.h"
#include "hemiola/runtime/worker/declarations.h"
#include "hemiola/runtime/worker/generation.h"
#include "hemiola/steps/state_machine.h"
#include "hemiola/table/state_machine.h"

namespace hemiola::runtime {

class NodeState {
 public:
  struct Storage {
    const Resumed* resumed = nullptr;  // the checkpoint from which the job starts
    // Restores rows whose every copy was lost. Without it they get their initial values.
    std::function<std::unique_ptr<RowSource>()> lost_rows = {};
  };

  // An initial node makes its tables at once, assuming that its rank will equal its id. `config`
  // and the declarations, which differ only in the addresses of their arrays, must outlive this.
  NodeState(const EngineConfig& config, std::vector<const Declarations*> worker_declarations,
            NodeId self, size_t large_bytes, const steps::Tuning& tuning,
            const steps::Host& host = {}, Roster expected = {});

  // Loads the tables ahead of renew(), which would block the event loop and with it the heartbeats.
  void preload(const Resumed& resumed);

  // Replaces the model's state machines in `core`. REQUIRES: no worker runs.
  void renew(NodeCore& core, const Membership& membership, const Storage& storage,
             const steps::ClusterLink& cluster);

  // nullptr before the first membership, and in a node that is leaving.
  NodeGeneration* generation() const { return generation_.get(); }
  // Whether this node has joined and still waits for its copy of the model. Tables need none.
  bool lacks_model() const;
  // Also true while a model that differs from the others' is being replaced.
  bool awaits_model() const;
  // Whether it has joined and still waits for its share of the rows of exact steps.
  bool lacks_rows() const;
  // On the leader of exact steps: see steps::RowPlanner::drain().
  Drain drain(std::span<const NodeId> nodes);
  bool waits_for_device() const { return steps_ && steps_->waits_for_device; }
  // REQUIRES: no worker runs.
  Concluded concluded() const { return generation_ ? generation_->concluded : concluded_; }

 private:
  void end_generation();
  void make_tables(const Place& place, Roster roster, TableSet::Start start);
  void renew_tables(NodeCore& core, const Place& place, const Membership& membership,
                    const Storage& storage);
  void make_replicas(NodeCore& core, const Membership& membership, const Resumed* resumed);
  // REQUIRES: no worker has begun to train, because this overwrites the program's arrays.
  void load_borrowed_replicas(const Resumed& resumed);
  void start_steps(const Resumed* resumed);
  void make_steps(NodeCore& core, const Membership& membership, const steps::ClusterLink& cluster);
  // If not, tables serve only for barriers and saving, and each generation has new ones.
  bool trains_tables() const { return declared_.trains_tables(); }
  void leave(NodeCore& core);

  const EngineConfig& config_;
  const std::vector<const Declarations*> worker_declarations_;
  const Declarations& declared_;  // worker_declarations_[0]
  const NodeId self_;
  const size_t large_bytes_;
  const Sampling sampling_;

  Membership membership_;  // the one for which the current state machines were built
  std::unique_ptr<TableSet> tables_;
  // The path of the checkpoint that preload() has loaded. The first renew() clears it.
  std::string preloaded_checkpoint_;
  std::unique_ptr<ReplicaSet> replicas_;
  bool has_loaded_borrowed_replicas_ = false;
  std::unique_ptr<steps::NodeSteps> steps_;
  steps::StepStateMachine* step_machine_ = nullptr;  // of this generation
  std::unique_ptr<RowSource> lost_rows_;
  std::unique_ptr<NodeGeneration> generation_;
  // By local worker, over all finished generations.
  std::vector<WorkerTotals> finished_totals_;
  Concluded concluded_ = Concluded::not_yet;
};

}  // namespace hemiola::runtime
