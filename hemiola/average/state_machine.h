// The average machine of a node. It adds what workers have changed to their values and lets the
// strategy average them. It notices when all workers of the job rest, which ends a pass over the
// data, and then takes the exact mean of all replicas.
//
// A training step: the worker posts a StepCall; its changes are added to its values; the strategy
// sends and receives; it releases the worker, which continues from the values as they are then.
//
// All messages to other nodes go through one Streams, so each arrives once and in order.
//
// When the membership changes, the replicas stay and a new machine is made. Before any worker
// continues, the mean of all replicas is taken, and nodes that have joined start with it. Under
// rules that keep all replicas equal, every node does, because the interrupted round may have
// reached only some. Under other rules replicas stay as they are unless a node leaves
// (mean_at_start.h).
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/average/replicas/strategy.h"
#include "hemiola/average/schemes/mean_at_start.h"
#include "hemiola/average/schemes/reduction.h"
#include "hemiola/core/streams.h"

namespace hemiola {

class AverageStateMachine : public StateMachine {
 public:
  // `replicas` is shared with the workers of this node and outlives the machine. `again`: the job
  // continues under another view. Throws Error for options that do not fit.
  explicit AverageStateMachine(ReplicaSet& replicas, bool again = false);

  // Makes the replicas whole models, before the view changes and while no worker runs.
  void settle_replicas();

  void on(Event& event, Instant now, Outbox& out) override;

  // Called before any event. The workers of this node start with the replicas in their rows().
  // REQUIRES: mean() holds the same bits on all nodes, such as the mean of all replicas. `fields`:
  // what the strategy saved under the same settings and number of nodes; nullptr: it starts anew.
  void resume(StateFields* fields);

  const Strategy& strategy() const { return *strategy_; }

 private:
  static constexpr Duration kLongWait = seconds(10);
  static constexpr uint64_t kSayTag = 0;
  static constexpr uint32_t kMeanLane = 1;

  void handle(Event& event, Instant now, Outbox& out);
  void on_call(AverageCall& call, Instant now, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_rested(const Envelope& message);
  void tell_rest(Outbox& out);
  void end_pass(Outbox& out);
  void get_ready(Outbox& out);
  void end_of_mean_at_start(Outbox& out);
  void try_mean(Outbox& out);
  void end_mean(Outbox& out);
  void end_merge(Outbox& out);
  void say_waits(Instant now, Outbox& out);

  ReplicaSet& replicas_;
  ReplicaGroup replica_group_;
  Streams streams_;
  std::unique_ptr<Strategy> strategy_;
  Reduction mean_;
  std::optional<MeanAtStart> at_start_;  // if the job continues under another view
  std::vector<float> sum_;               // for the mean
  uint32_t pass_ = 0;
  std::map<uint32_t, std::set<WorkerId>> rested_;  // by pass
  bool saying_ = false;
  bool merges_ = false;  // Strategy::show_all() has begun
  bool ready_ = false;
};

}  // namespace hemiola
