// The interface between the individual *averaging schemes*, such as local SGD or gossip, and the
// state machine that runs one of them in a node's event loop (AverageStateMachine).
//
// Each worker trains its own copy of the model (its *replica*), whose parameters, as one flat
// vector of floats, are its *values*. They are exchanged in pieces called *chunks*. Training reads
// and updates the worker's *rows*, which are the same parameters arranged as matrices, possibly in
// separate memory.
//
// A Strategy decides who averages with whom, when, and who waits for whom. Each node has one, which
// acts for all workers of that node. It sees the workers through a ReplicaGroup, and it sends
// messages between workers even if they are on the same node. It sends them by adding them to an
// Outbox, which the event loop empties. Messages from one node to another arrive exactly once and
// in order, also when connections break.
//
// For each worker the calls alternate until the worker runs out of data:
//
//   Strategy::stepped()       the worker has finished a step and is blocked
//   ReplicaGroup::release()   the strategy lets it continue, at once or after an exchange
//   ...
//   Strategy::became_idle()   the worker is *idle*: out of data in this *pass* over the data
//
// A *round* is one exchange of values among some or all workers. An idle worker still takes part in
// rounds, so that nobody waits for it. It never starts a round, so the rounds stop when all workers
// are idle.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "hemiola/average/replicas/calls.h"
#include "hemiola/average/replicas/replica.h"
#include "hemiola/core/state_fields.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// The workers of the job, as a strategy sees them.
class ReplicaGroup {
 public:
  // `replicas` holds the replicas of this node's workers.
  explicit ReplicaGroup(ReplicaSet& replicas);

  const Place& place() const { return replicas_.place(); }  // which workers run on which node
  const AverageOptions& options() const { return replicas_.options(); }
  uint32_t size() const { return place().workers(); }  // the number of workers in the job
  bool here(WorkerId worker) const { return replicas_.here(worker); }  // it runs on this node
  NodeId node_of(WorkerId worker) const { return place().node_of(worker); }
  // Workers of this node, in order.
  const std::vector<WorkerId>& local() const { return local_; }
  size_t values() const { return replicas_.values(); }  // floats in a replica
  const Chunking& chunking() const { return options().chunking; }
  uint32_t chunks() const { return chunking().count(values()); }  // in a replica
  // Where each row is, in a worker's rows and in its values.
  const ReplicaLayout& layout() const { return replicas_.layout(); }
  // This node's buffer for the mean of all replicas.
  float* mean() const { return replicas_.mean(); }
  // Values that all workers know: the initial ones, or the mean when the set of nodes last changed.
  // They are kept only if compression needs them (replica.h).
  std::span<const float> common_start() const { return replicas_.common_start(); }

  // The momentum of the outer optimiser, with which some schemes apply the replicas' mean change to
  // the model, as in DiLoCo. It starts as zeros. It is averaged over all nodes when the membership
  // (the set of nodes) changes.
  std::span<float> momentum() {
    replicas_.momentum().resize(values());
    return replicas_.momentum();
  }

  // The following functions require a worker of this node.
  std::span<float> values(WorkerId worker) { return replicas_.of(worker).values(); }
  std::span<float> values(WorkerId worker, uint32_t chunk) {
    return chunking().chunk_of(values(worker), chunk);
  }
  Replica& replica(WorkerId worker) { return replicas_.of(worker); }
  // Whether the worker is blocked between stepped() and release().
  bool waits(WorkerId worker) const { return state(worker).step != nullptr; }
  bool is_idle(WorkerId worker) const { return state(worker).idle != nullptr; }
  // When the worker made the call in which it is blocked.
  Instant since(WorkerId worker) const { return state(worker).since; }
  // The number of examples in the step that has just ended.
  uint64_t examples(WorkerId worker) const { return state(worker).step->examples; }

  // Lets the worker process this many examples, in any number of steps, before it blocks for the
  // next call of Strategy::stepped().
  void set_examples_until_next_call(WorkerId worker, uint64_t examples) {
    state(worker).step->examples_until_next_call = examples;
  }

  // Records that an exchange has changed the worker's values, which adds one to the delay of the
  // step that it is computing (see Strategy::expected_delay()). The worker gets the changes when
  // that step ends.
  void count_change_by_others(WorkerId worker) { ++state(worker).changes; }

  // Lets the worker start its next step from its values. If the step's changes were not collected
  // (Strategy::needs_values()), the worker continues with its rows as they are.
  // REQUIRES: waits(worker).
  void release(WorkerId worker, Outbox& out);

 private:
  friend class AverageStateMachine;

  struct State {
    // The request in which the worker is blocked, if any (calls.h): it has finished a step, has
    // become idle, or waits for an all-reduce to compute the mean of all replicas. The others are
    // null.
    StepCall* step = nullptr;
    IdleCall* idle = nullptr;
    MeanCall* mean = nullptr;
    bool is_collected = false;    // the values include the changes of the step just finished
    bool idle_announced = false;  // other nodes know that it is idle
    uint32_t changes = 0;         // exchanges since the worker was released
    Instant since;                // when the worker made that request
    Instant warned_at;            // the last warning of a wait of 10 s or more; at first `since`

    // Whether the values include everything that the worker has trained.
    bool has_all_changes() const { return idle || (step && is_collected); }
  };
  State& state(WorkerId worker) { return states_[worker.value - local_[0].value]; }
  const State& state(WorkerId worker) const { return states_[worker.value - local_[0].value]; }

  ReplicaSet& replicas_;
  std::vector<WorkerId> local_;
  std::vector<State> states_;
};

class Strategy {
 public:
  explicit Strategy(ReplicaGroup& replica_group) : replica_group_(replica_group) {}
  virtual ~Strategy() = default;

  // Whether stepped() will use the worker's values. If not, the step's changes stay in the worker's
  // rows and nothing is copied, unless an exchange has changed the values or the options give less
  // weight to delayed steps (see expected_delay()).
  virtual bool needs_values(WorkerId) const { return true; }
  // The worker has finished a step and is blocked.
  virtual void stepped(WorkerId worker, Instant now, Outbox& out) = 0;
  // The worker has no steps left in this pass.
  virtual void became_idle(WorkerId worker, Instant now, Outbox& out) = 0;
  // All workers of the job are idle; the next pass begins.
  virtual void all_idle() {}
  // The values of all workers have been replaced by the mean of all replicas, while nothing was in
  // flight. This happens only to *borrowed* replicas, which are arrays of the user's training
  // program rather than memory that Hemiola owns (replica.h).
  virtual void continue_from_mean() {}
  // The scheme `merge` (schemes/merging.h) is a variant of local SGD that exchanges frequently used
  // rows more often than others. Under it, a pass ends with a round that combines the nodes'
  // changes to all rows, whereas other schemes compute the mean of all replicas. This function
  // begins that round and returns true; has_merged() says when it is complete. All other schemes
  // return false.
  virtual bool merge_all(Outbox&) { return false; }
  virtual bool has_merged() const { return false; }
  virtual void on_message(const Envelope& message, Instant now, Outbox& out) = 0;
  // A timer that the strategy has set with Outbox::wake_at() has fired. The first argument is the
  // number that was passed to wake_at() to identify it. AverageStateMachine reserves the number 0.
  virtual void on_timer(uint64_t, Instant, Outbox&) {}

  // Whether all exchanges that this idle worker began are complete.
  virtual bool exchanges_complete(WorkerId) const { return true; }
  // Whether this node has also completed the exchanges that others began. The pass ends when this
  // is true and all workers of the job are idle and have completed their own exchanges.
  virtual bool all_exchanges_complete() const { return true; }
  // Each node announces when its workers are idle. Returns whether every node must receive these
  // announcements directly from their senders. Only a direct announcement shows that all earlier
  // messages of its sender have arrived. If this returns false, only node 0 receives them, and it
  // informs the other nodes.
  virtual bool needs_idle_from_each_node() const { return true; }
  // The factor by which the changes of the worker's last step are multiplied when they are
  // collected. A scheme can thus give more weight to a slow worker that has missed rounds.
  // REQUIRES: for a factor other than 1, mixes_during_steps() (replica.h) is true for the scheme,
  // so that rows and values are in separate memory.
  virtual float step_weight(WorkerId) const { return 1; }
  // The *delay* of a step is how often others change the worker's values during it (delay.h).
  // Returns the mean delay if all workers are equally fast.
  virtual double expected_delay() const { return 1; }
  // Whom the worker waits for, as part of a sentence: "worker 3".
  virtual std::string waits_for(WorkerId) const = 0;

  // The last call before the membership changes, while no worker runs. Adds to the values what
  // lossy compression has left out of earlier messages and has not sent since. It is not called for
  // borrowed replicas, because the user's program may be using their memory.
  virtual void prepare_handover() {}

  // Passes each variable that a checkpoint must hold besides the values to the argument, which
  // saves or restores it. Called while all workers are idle. Most strategies have none.
  virtual void state(StateFields&) {}

  // For the statistics at the end of training: how often the strategy has made each of its
  // decisions, by reason. For example, "all were ready" counts rounds that no worker missed.
  const std::map<std::string, uint64_t>& reasons() const { return reasons_; }

 protected:
  void count_reason(const std::string& reason) { ++reasons_[reason]; }

  ReplicaGroup& replica_group_;

 private:
  std::map<std::string, uint64_t> reasons_;
};

// Throws Error if workers cannot use this compression (`codec`) under this averaging scheme
// (`rule`).
void require_codec_fits(const AverageRule& rule, const CodecRule& codec);

// Creates the strategy for the scheme in the options. Throws Error for inconsistent options.
std::unique_ptr<Strategy> make_strategy(ReplicaGroup& replica_group);

}  // namespace hemiola
