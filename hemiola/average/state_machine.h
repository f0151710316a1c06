// The state machine that keeps the workers' replicas of a model close to each other.
//
// Under an averaging *scheme*, such as local SGD or gossip, every worker trains its own copy of the
// whole model, its *replica* (replicas/replica.h). The schemes differ in who averages with whom and
// when, which is the task of a Strategy (replicas/strategy.h). This class, of which each node has
// one, does what all schemes have in common:
//
// - Steps. After each training step a worker posts a StepCall (a *call* is a request to this state
//   machine) and blocks. The strategy exchanges messages as it needs to and then releases the
//   worker, which continues from the averaged values.
// - The end of a pass over the data. A worker that has no work left posts an IdleCall and is
//   then *idle*. The pass ends when all workers of the job are idle and no message is in flight.
// - The *exact mean* (MeanCall), an all-reduce over all replicas. Its result is the model that is
//   evaluated and saved.
// - Reliable delivery. All messages go through core/streams.h, so each arrives once and in order.
//
// When the membership (the set of nodes) changes, the replicas are kept and a new state machine is
// created. It computes the mean of all replicas before any worker continues, and nodes that have
// joined start from that mean. Under schemes that keep all replicas equal, every node starts from
// it, because the interrupted round of averaging may have reached only some of them. Under the
// other schemes the replicas stay as they are, unless a node leaves: then the remaining ones are
// all shifted by the same amount, so that their mean equals the mean from before it left
// (schemes/mean_at_start.h).
//
// A replica is *borrowed* if it is kept in the arrays of the user's own training program. Such
// replicas cannot be read when the membership changes, because the program may be using the arrays.
// For these, a new state machine starts without a strategy: steps exchange nothing, and an IdleCall
// completes at once. The first MeanCall makes the replicas equal (schemes/mean_in_place.h), and
// then the strategy begins.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/mean_at_start.h"
#include "hemiola/average/schemes/mean_in_place.h"
#include "hemiola/average/schemes/reduction.h"
#include "hemiola/core/streams.h"

namespace hemiola {

class AverageStateMachine : public StateMachine {
 public:
  // `replicas` is shared with the workers of this node and must outlive this object.
  // `membership_changed` says that this state machine follows a membership change. Throws Error if
  // the options in `replicas` do not fit together, such as a compression method that the scheme
  // does not support.
  explicit AverageStateMachine(ReplicaSet& replicas, bool membership_changed = false);

  // Folds the state that only the strategy knows into the replicas, so that the next state machine
  // can start from the replicas alone. An example is the residuals of compression with error
  // feedback. For borrowed replicas the residuals are dropped.
  // Called before the membership changes, while no worker runs.
  void prepare_handover();

  // Handles one event, such as a message, a timer or a call. `out` collects the effects, such as
  // the messages to send.
  void on(Event& event, Instant now, Outbox& out) override;

  // Resumes from a checkpoint, before any event: the workers start from the parameters that were
  // loaded into the memory in which they train (Replica::rows()). `fields` is the state that the
  // strategy saved with the same settings and number of nodes, or nullptr to start the strategy
  // afresh.
  // REQUIRES: ReplicaSet::mean(), the buffer for the exact mean, is bitwise equal on all nodes, and
  // the replicas are not borrowed.
  void resume(StateFields* fields);

  const Strategy& strategy() const { return *strategy_; }

 private:
  // A warning is logged when a worker has waited this long in a StepCall for others to average
  // with. kWarningTag identifies the timer that checks this.
  static constexpr Duration kLongWait = seconds(10);
  static constexpr uint64_t kWarningTag = 0;

  void prepare_borrowed_handover();  // prepare_handover() for borrowed replicas
  // Does the work of on(), except for the reliable delivery of messages.
  void handle(Event& event, Instant now, Outbox& out);
  void on_call(AverageCall& call, Instant now, Outbox& out);
  void on_step(StepCall& call, Instant now, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  // Handles another node's announcement of idle workers.
  void on_idle(const Envelope& message);
  // Tells other nodes which of this node's workers are idle, and ends the pass once all are.
  void announce_idle(Outbox& out);
  void end_pass(Outbox& out);
  // Reports to this node's ClusterStateMachine, which manages the membership, that the workers may
  // start. After a membership change it instead begins to compute the mean, and
  // end_of_mean_at_start() makes that report.
  void get_ready(Outbox& out);
  void end_of_mean_at_start(Outbox& out);
  // Begins the exact mean once all workers of this node have asked for it.
  void try_mean(Outbox& out);
  // These complete the workers' MeanCalls: end_mean() after the all-reduce mean_, and end_merge()
  // after Strategy::merge_all(), which combines the changes that the nodes have made to their
  // replicas. That exchange replaces the all-reduce under the scheme `merge`, a variant of local
  // SGD.
  void end_mean(Outbox& out);
  void end_merge(Outbox& out);
  // These begin and complete the exact mean of borrowed replicas, which overwrites them.
  void begin_mean_in_place(Outbox& out);
  void end_mean_in_place(Outbox& out);
  void warn_of_long_waits(Instant now, Outbox& out);

  ReplicaSet& replicas_;
  // The strategy's interface to the workers and their replicas.
  ReplicaGroup replica_group_;
  Streams streams_;
  std::unique_ptr<Strategy> strategy_;  // null until borrowed replicas have had their first mean
  // The all-reduce that computes the exact mean.
  Reduction mean_;
  std::optional<MeanInPlace> mean_in_place_;  // takes the place of mean_ for borrowed replicas
  std::optional<MeanAtStart> at_start_;       // the mean that follows a membership change
  std::vector<float> sum_;                    // the buffer of mean_
  uint32_t pass_ = 0;                         // the number of the current pass over the data
  std::map<uint32_t, std::set<WorkerId>> idle_workers_;  // the workers known to be idle, by pass
  bool warning_timer_set_ = false;
  bool merging_all_ = false;  // the exchange of Strategy::merge_all() is in progress
  // Whether the workers may start.
  bool ready_ = false;
};

}  // namespace hemiola
