// A strategy decides who averages with whom, when, and who waits for whom. Each node has one, for
// its own workers. It sends messages between workers, also between those of one node. Those
// from one node to another arrive once and in order, even if links are lost.
//
// For each worker come stepped(), ReplicaGroup::go_on(), stepped(), ..., and at the end of a pass
// rested(). A worker without work left still takes part in rounds, with unchanged values, so that
// nobody waits for it. It never starts a round, so rounds stop when all workers are done.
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
  uint32_t size() const { return place().workers(); }
  bool here(WorkerId worker) const { return replicas_.here(worker); }
  NodeId node_of(WorkerId worker) const { return place().node_of(worker); }
  // Workers of this node, in order.
  const std::vector<WorkerId>& local() const { return local_; }
  size_t values() const { return replicas_.layout().values(); }
  const ReplicaLayout& layout() const { return replicas_.layout(); }
  float* mean() const { return replicas_.mean(); }
  std::span<const float> common_start() const { return replicas_.common_start(); }

  // What the strategy of the previous view left beside the values (momentum), as the mean over all
  // nodes; empty: nothing. Only under rules that carries_over() names.
  std::span<const float> carried() const { return replicas_.carried(); }
  void carry(std::span<const float> values) { replicas_.set_carried(values); }

  // REQUIRES below: the worker is on this node.
  std::span<float> values(WorkerId worker) { return replicas_.of(worker).values(); }
  Replica& replica(WorkerId worker) { return replicas_.of(worker); }
  // Between stepped() and go_on().
  bool waits(WorkerId worker) const { return state(worker).step != nullptr; }
  bool rests(WorkerId worker) const { return state(worker).rest != nullptr; }
  Instant since(WorkerId worker) const { return state(worker).since; }
  // In the step that has just ended.
  uint64_t examples(WorkerId worker) const { return state(worker).step->examples; }

  void may_skip(WorkerId worker, uint64_t examples) { state(worker).step->may_skip = examples; }

  // Others have changed the worker's values; the step that it computes now has missed that.
  void others_changed(WorkerId worker) { ++state(worker).changes; }

  // The worker may start its next step, from the model that give_out() makes.
  // REQUIRES: waits(worker).
  void go_on(WorkerId worker, Outbox& out, double mass = 1);
  // Its model is as it left it: nothing is copied. REQUIRES: !floats_under() the rule.
  void go_on_alone(WorkerId worker, Outbox& out);

 private:
  friend class AverageStateMachine;

  struct State {
    StepCall* step = nullptr;
    RestCall* rest = nullptr;
    MeanCall* mean = nullptr;
    bool told = false;     // other nodes know that it rests
    uint32_t changes = 0;  // by others, since it was released
    Instant since;         // of the call
    Instant said;
  };
  State& state(WorkerId worker) { return states_[worker.value - local_[0].value]; }
  const State& state(WorkerId worker) const { return states_[worker.value - local_[0].value]; }

  // The worker's model becomes values() / mass. Mass that is missing to 1 is filled up with the
  // model that it had, so that what a step adds to values() never moves the model by more.
  void give_out(WorkerId worker, double mass);

  ReplicaSet& replicas_;
  std::vector<WorkerId> local_;
  std::vector<State> states_;
};

class Strategy {
 public:
  explicit Strategy(ReplicaGroup& replica_group) : replica_group_(replica_group) {}
  virtual ~Strategy() = default;

  // The worker has ended a step and waits. Its changes are in its values if floats_under() the
  // rule, else only in its rows until Replica::take_in().
  virtual void stepped(WorkerId worker, Instant now, Outbox& out) = 0;
  // The same, and the worker has no steps left in this pass.
  virtual void rested(WorkerId worker, Instant now, Outbox& out) = 0;
  // All workers of the job rest; the next pass begins.
  virtual void all_rest() {}
  // Where nodes merge, the model is no mean: begins the round that ends a pass. False: it is a
  // mean.
  virtual bool merge_all(Outbox&) { return false; }
  virtual bool has_merged() const { return false; }
  virtual void on_message(const Envelope& message, Instant now, Outbox& out) = 0;
  virtual void on_timer(uint64_t, Instant, Outbox&) {}

  // Nothing that this worker began is in flight. Asked while it rests.
  virtual bool settled(WorkerId) const { return true; }
  // Nothing that others began is in flight either. Asked when all workers of the job are settled.
  virtual bool all_settled() const { return true; }
  // The worker's model is its values divided by this (push-sum's mass).
  virtual double mass(WorkerId) const { return 1; }
  // A factor for the step that the worker has just ended. REQUIRES: floats_under() the rule.
  virtual float times(WorkerId) const { return 1; }
  // How often others change a worker's values during a step if all workers are equally fast.
  virtual double usual_delay() const { return 1; }
  // Whom the worker waits for, as part of a sentence: "worker 3".
  virtual std::string waits_for(WorkerId) const = 0;

  // The last call before the membership changes, while no worker runs. Adds to the values what
  // codecs have left out of them, and gives the crew what the next view's strategy needs.
  virtual void settle() {}

  // Names what must be saved beside the values when all workers rest. Most strategies have nothing.
  virtual void state(StateFields&) {}

  // Why rounds were ended: reason in words, and how often.
  const std::map<std::string, uint64_t>& reasons() const { return reasons_; }

 protected:
  void decided(const std::string& reason) { ++reasons_[reason]; }

  ReplicaGroup& replica_group_;

 private:
  std::map<std::string, uint64_t> reasons_;
};

// Throws Error if workers cannot use this codec under the rule.
void require_codec_fits(const AverageRule& rule, const CodecRule& codec);

// The strategy of the crew's rule. Throws Error for options that do not fit.
std::unique_ptr<Strategy> make_strategy(ReplicaGroup& replica_group);

}  // namespace hemiola
