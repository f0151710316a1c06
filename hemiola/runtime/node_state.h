// Carries a node's part of the model from one membership (set of nodes) of the job to the next.
//
// A job keeps its model in one of three ways: in tables (parameter matrices) whose rows are spread
// over the nodes, in replicas (whole copies that the workers, or training threads, average), or in
// the user's training program, for which Hemiola only sums the gradients of each step
// (exact_steps.h). Each way has a state machine that runs its protocol, and a state machine is
// built for one fixed set of nodes. Replicas may also be *borrowed*, which means that they are
// arrays in the program's own memory. Such replicas can be combined with tables or with the summing
// of gradients.
//
// Whenever a node fails, leaves or joins, a new *generation* begins (generation.h). This class then
// takes the model out of the old state machines, creates new ones with it, and builds the
// NodeGeneration, the object through which the workers reach the model. Before training has begun
// there is nothing to carry over, so the model gets its initial values or those of a checkpoint.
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
  // What can be read from checkpoints. Both members are optional.
  struct Storage {
    const Resumed* resumed = nullptr;  // the checkpoint from which the job starts
    // Makes a reader of a checkpoint, for restoring rows whose every copy in memory was lost.
    // Without it such rows get their initial values.
    std::function<std::unique_ptr<RowSource>()> lost_rows = {};
  };

  // `self` is the node's id. If the node is one of those with which the job begins, the tables for
  // the first membership are made at once, assuming that its rank (its position among the members)
  // will equal its id. After a change of the membership, a table whose total size exceeds
  // `large_bytes` divided by the number of tables is redistributed while the workers train, and a
  // smaller one before training resumes. `worker_declarations` has what the program of each of the
  // node's workers has declared, such as its tables and replicas; the entries differ only in the
  // addresses of their arrays. They and `config` must outlive this object. `tuning` has the message
  // sizes and similar constants for the summing of gradients.
  NodeState(const EngineConfig& config, std::vector<const Declarations*> worker_declarations,
            NodeId self, size_t large_bytes, const steps::Tuning& tuning,
            const steps::Host& host = {});

  // Loads the tables from the checkpoint, for the first membership that the constructor has
  // assumed. Otherwise renew() would load them in the event loop, and the other nodes would
  // consider this one failed while it reads a large checkpoint.
  void preload(const Resumed& resumed);

  // Begins a generation: replaces the state machines of the model in `core`, which holds all state
  // machines of the node. `cluster` has two callbacks for the state machine that sums gradients:
  // one tells whether the job has been asked to stop, and the other keeps nodes from leaving the
  // job until new nodes have received the model.
  // REQUIRES: no worker runs.
  void renew(NodeCore& core, const Membership& membership, const Storage& storage,
             const steps::ClusterLink& cluster);

  // nullptr before the first membership, and in a node that is leaving.
  NodeGeneration* generation() const { return generation_.get(); }
  // Whether this node has joined a running job and still waits for its own copy of the model. A
  // model in tables needs no such copy.
  bool lacks_model() const;
  // Also true while a model that differs from the others' is being replaced.
  bool awaits_model() const;
  // Whether the job's final results, such as the trained model, have been written, and if so
  // whether the job stopped early.
  // REQUIRES: no worker runs.
  Concluded concluded() const { return generation_ ? generation_->concluded : concluded_; }
  bool waits_for_device() const { return steps_ && steps_->waits_for_device; }

 private:
  void end_generation();
  // `place` has this node's rank and the numbers of nodes and workers, `roster` says which node has
  // each rank, and `start` says whether the node begins with the job or joins it later.
  void make_tables(const Place& place, Roster roster, TableSet::Start start);
  void renew_tables(NodeCore& core, const Place& place, const Membership& membership,
                    const Storage& storage);
  void make_replicas(NodeCore& core, const Membership& membership, const Resumed* resumed);
  // REQUIRES: no worker has begun to train, because this overwrites the program's arrays.
  void load_borrowed_replicas(const Resumed& resumed);
  // These two set up the third way of keeping the model, in which Hemiola only sums gradients.
  // start_steps() sets the state from which the job starts, and make_steps() creates the state
  // machine for one generation.
  void start_steps(const Resumed* resumed);
  void make_steps(NodeCore& core, const Membership& membership, const steps::ClusterLink& cluster);
  // Whether a part of the model is in tables. If not, the node still has tables, but uses them only
  // for barriers and as a buffer from which the model is written to files, and each generation
  // starts with new ones.
  bool trains_tables() const { return declared_.trains_tables(); }
  // In a node that is leaving, sets up the state machine that passes its replicas on to the others,
  // unless they are borrowed.
  void leave(NodeCore& core);

  const EngineConfig& config_;
  const std::vector<const Declarations*> worker_declarations_;
  const Declarations& declared_;  // worker_declarations_[0]
  const NodeId self_;
  const size_t large_bytes_;
  const Sampling sampling_;  // for drawing random rows of tables, such as negative samples

  Membership membership_;  // the one for which the current state machines were built
  std::unique_ptr<TableSet> tables_;
  // The path of the checkpoint that preload() has loaded. The first renew() clears it.
  std::string preloaded_checkpoint_;
  std::unique_ptr<ReplicaSet> replicas_;
  bool has_loaded_borrowed_replicas_ = false;
  std::unique_ptr<steps::NodeSteps> steps_;  // the state of the summing of gradients
  std::unique_ptr<RowSource> lost_rows_;
  std::unique_ptr<NodeGeneration> generation_;
  // For the job's final statistics: each local worker's times and counters from all finished
  // generations.
  std::vector<WorkerTotals> finished_totals_;
  Concluded concluded_ = Concluded::not_yet;
};

}  // namespace hemiola::runtime
