// The interface between the averaging schemes and AverageStateMachine.
//
// A Strategy decides who averages with whom, when, and who waits for whom. Each node has one for
// all its workers, and it sends messages even between workers of the same node. Messages from one
// node to another arrive exactly once and in order. For each worker the calls alternate:
//
//   Strategy::stepped()       the worker has finished a step and is blocked
//   ReplicaGroup::release()   the strategy lets it continue, at once or after an exchange
//   ...
//   Strategy::became_idle()   the worker is *idle*: it has no data left in this pass
//
// An idle worker still takes part in rounds, so that nobody waits for it. It never starts one, so
// the rounds stop when all workers are idle.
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
  explicit ReplicaGroup(ReplicaSet& replicas);

  const Place& place() const { return replicas_.place(); }
  const AverageOptions& options() const { return replicas_.options(); }
  std::span<const uint64_t> machine_ids() const { return replicas_.machine_ids(); }
  uint32_t size() const { return place().workers(); }
  bool here(WorkerId worker) const { return replicas_.here(worker); }
  NodeId node_of(WorkerId worker) const { return place().node_of(worker); }
  // Workers of this node, in order.
  const std::vector<WorkerId>& local() const { return local_; }
  size_t values() const { return replicas_.values(); }  // floats in a replica
  const Chunking& chunking() const { return options().chunking; }
  uint32_t chunks() const { return chunking().count(values()); }  // in a replica
  const ReplicaLayout& layout() const { return replicas_.layout(); }
  float* mean() const { return replicas_.mean(); }
  std::span<const float> common_start() const { return replicas_.common_start(); }

  // The outer optimiser's momentum. It starts as zeros, and is averaged at a membership change.
  std::span<float> momentum() {
    replicas_.momentum().resize(values());
    return replicas_.momentum();
  }

  // The following functions require a worker of this node.
  std::span<float> values(WorkerId worker);
  std::span<float> values(WorkerId worker, uint32_t chunk);
  Replica& replica(WorkerId worker) { return replicas_.of(worker); }
  // Whether the worker is blocked between stepped() and release().
  bool waits(WorkerId worker) const { return state(worker).step != nullptr; }
  bool is_idle(WorkerId worker) const { return state(worker).idle != nullptr; }
  // When the worker made the call in which it is blocked.
  Instant since(WorkerId worker) const { return state(worker).since; }
  // The number of examples in the step that has just ended.
  uint64_t examples(WorkerId worker) const { return state(worker).step->examples; }

  // Lets the worker process this many examples, in any number of steps, before the next stepped().
  void set_examples_until_next_call(WorkerId worker, uint64_t examples) {
    state(worker).step->examples_until_next_call = examples;
  }

  // Records that an exchange has changed the worker's values, which adds one to its step's delay.
  // The worker gets the changes when that step ends.
  void count_change_by_others(WorkerId worker) { ++state(worker).changes; }

  // Lets the worker start its next step from its values. If the step's changes were not collected
  // (Strategy::needs_values()), the worker continues with its rows as they are.
  // REQUIRES: waits(worker).
  void release(WorkerId worker, Outbox& out, bool has_changed_values = true);

  // Whether the worker is blocked, and its values include everything that it has trained.
  bool has_all_changes(WorkerId worker) const { return state(worker).has_all_changes(); }
  bool is_lent(WorkerId worker) const { return state(worker).is_lent; }  // see model_link.h
  // The values of that chunk, which are not floating, are now an update of the worker's model.
  void offer_update(WorkerId worker, uint32_t chunk) { state(worker).updates.push_back(chunk); }
  // If the rows are lent, makes an update of all that exchanges have changed in floating values.
  void offer_changes(WorkerId worker);

 private:
  friend class AverageStateMachine;

  struct State {
    // The call in which the worker is blocked, if any. The others are null.
    StepCall* step = nullptr;
    IdleCall* idle = nullptr;
    MeanCall* mean = nullptr;
    bool is_collected = false;    // values() includes the changes of the step just finished
    bool idle_announced = false;  // other nodes know that it is idle
    uint32_t changes = 0;         // exchanges since the worker was released
    Instant since;
    bool is_wait_logged = false;  // of the one that began at `since`
    bool is_lent = false;
    std::vector<uint32_t> updates;  // chunks
    uint32_t offered_changes = 0;   // those of `changes` that are in an update
    // By chunk: the rows have changes that values() will collect. Empty unless that is deferred.
    std::vector<bool> is_uncollected;

    // Whether the values include everything that the worker has trained.
    bool has_all_changes() const { return idle || (step && is_collected); }
  };
  std::vector<ValueRange> take_updates(WorkerId worker);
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

  // Whether stepped() will use the worker's values. If not, the step's changes stay in the rows,
  // unless an exchange has changed the values or a DelayRule weights the steps.
  virtual bool needs_values(WorkerId) const { return true; }
  // Whether stepped() always releases the worker at once, and offer_changes() follows each
  // exchange. Rows that can be lent are then collected while the worker computes.
  virtual bool works_in_background() const { return false; }
  virtual void stepped(WorkerId worker, Instant now, Outbox& out) = 0;
  virtual void became_idle(WorkerId worker, Instant now, Outbox& out) = 0;
  // ReplicaGroup::is_lent() has changed. If it is false, the worker is about to overwrite its rows.
  virtual void rows_changed_hands(WorkerId) {}
  // Is called when the worker's IdleCall ends.
  virtual bool has_changed_idle_values(WorkerId) { return true; }
  // All workers of the job are idle; the next pass begins.
  virtual void all_idle() {}
  // Borrowed replicas have been replaced by their mean, while nothing was in flight.
  virtual void continue_from_mean() {}
  // Under `merge`, begins the round that takes the place of the mean at the end of a pass, and
  // returns true. has_merged() says when it is complete.
  virtual bool merge_all(Outbox&) { return false; }
  virtual bool has_merged() const { return false; }
  virtual void on_message(const Envelope& message, Instant now, Outbox& out) = 0;
  // AverageStateMachine reserves the tag 0.
  virtual void on_timer(uint64_t, Instant, Outbox&) {}

  // Whether all exchanges that this idle worker began are complete.
  virtual bool exchanges_complete(WorkerId) const { return true; }
  // Whether this node has also completed the exchanges that others began. The pass ends when this
  // is true and all workers of the job are idle and have completed their own exchanges.
  virtual bool all_exchanges_complete() const { return true; }
  // Whether nodes must announce their idle workers directly to each other rather than through node
  // 0. Only a direct announcement shows that all earlier messages of its sender have arrived.
  virtual bool needs_idle_from_each_node() const { return true; }
  // The factor on the changes of the worker's last step. It must be 1 unless mixes_during_steps().
  virtual float step_weight(WorkerId) const { return 1; }
  // The mean delay of a step (delay.h) if all workers are equally fast.
  virtual double expected_delay() const { return 1; }
  // Whom the worker waits for, as part of a sentence: "worker 3".
  virtual std::string waits_for(WorkerId) const = 0;

  // The last call before the membership changes, while no worker runs. Adds to the values what
  // compression has held back. It is not called for borrowed replicas, which may be in use.
  virtual void prepare_handover() {}

  // Lists what a checkpoint must hold besides the values. Called while all workers are idle.
  virtual void state(StateFields&) {}

  // How often the strategy has made each of its decisions, by reason, such as "all were ready".
  const std::map<std::string, uint64_t>& reasons() const { return reasons_; }

 protected:
  void count_reason(const std::string& reason) { ++reasons_[reason]; }

  ReplicaGroup& replica_group_;

 private:
  std::map<std::string, uint64_t> reasons_;
};

// Throws Error if the scheme cannot use the codec.
void require_codec_fits(const AverageRule& rule, const CodecRule& codec);

// Throws Error for inconsistent options.
std::unique_ptr<Strategy> make_strategy(ReplicaGroup& replica_group);

}  // namespace hemiola
