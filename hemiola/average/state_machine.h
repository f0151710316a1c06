// What all averaging schemes have in common: the workers' calls (replicas/calls.h), the end of a
// pass, the *exact mean* of all replicas, which is the model that is evaluated and saved, and
// reliable delivery. The rest is left to a Strategy.
//
// Replicas outlive a generation. A new state machine computes their mean before any worker
// continues (schemes/mean_at_start.h), also because an interrupted round may have reached only some
// nodes.
//
// Borrowed replicas cannot be read at that moment, so their state machine starts without a
// strategy: steps exchange nothing, and an IdleCall completes at once. The strategy begins after
// the first MeanCall (schemes/mean_in_place.h).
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
  // `replicas` must outlive this object. Throws Error if their options are inconsistent.
  explicit AverageStateMachine(ReplicaSet& replicas, bool membership_changed = false);

  // Folds the strategy's state, such as a codec's residuals, into the
  // replicas. Borrowed replicas lose the residuals. REQUIRES: no worker runs.
  void prepare_handover();

  void on(Event& event, Instant now, Outbox& out) override;

  // Resumes from a checkpoint that was loaded into Replica::rows(), before any event. `fields` is
  // the strategy's state, saved with the same settings and number of nodes, or nullptr. REQUIRES:
  // ReplicaSet::mean() is bitwise equal on all nodes, and the replicas are not borrowed.
  void resume(StateFields* fields);

  const Strategy& strategy() const { return *strategy_; }

 private:
  // A worker that has waited this long in a StepCall causes a warning.
  static constexpr Duration kLongWait = seconds(10);
  static constexpr uint64_t kWarningTag = 0;

  void prepare_borrowed_handover();
  // Does the work of on(), except for the reliable delivery of messages.
  void handle(Event& event, Instant now, Outbox& out);
  void on_call(AverageCall& call, Instant now, Outbox& out);
  void on_step(StepCall& call, Instant now, Outbox& out);
  void on_lend(LendCall& call, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_idle(const Envelope& message);
  void announce_idle(Outbox& out);
  void end_pass(Outbox& out);
  // Reports that the workers may start. After a membership change it instead begins the mean, and
  // end_of_mean_at_start() makes that report.
  void get_ready(Outbox& out);
  void end_of_mean_at_start(Outbox& out);
  // Begins the exact mean once all workers of this node have asked for it.
  void try_mean(Outbox& out);
  void end_mean(Outbox& out);
  void end_merge(Outbox& out);
  void begin_mean_in_place(Outbox& out);
  void end_mean_in_place(Outbox& out);
  void warn_of_long_waits(Instant now, Outbox& out);

  ReplicaSet& replicas_;
  ReplicaGroup replica_group_;
  Streams streams_;
  std::unique_ptr<Strategy> strategy_;  // null until borrowed replicas have had their first mean
  Reduction mean_;
  std::optional<MeanInPlace> mean_in_place_;  // takes the place of mean_ for borrowed replicas
  std::optional<MeanAtStart> at_start_;
  std::vector<float> sum_;  // the buffer of mean_
  uint32_t pass_ = 0;
  std::map<uint32_t, std::set<WorkerId>> idle_workers_;  // the workers known to be idle, by pass
  bool warning_timer_set_ = false;
  bool merging_all_ = false;  // the exchange of Strategy::merge_all() is in progress
  bool ready_ = false;
};

}  // namespace hemiola
