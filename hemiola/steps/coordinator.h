// The leader's side of exact steps (state_machine.h). It assigns micro-batches, starts the
// all-reduce and commits the step, but handles no tensors. It leaves local steps to a LocalPlanner.
//
// A coordinator lives for one generation, and begins by collecting every node's StepStatus. If any
// node has committed a step, all have its result, so the others commit it too. The micro-batches
// that the survivors have added in the open step stay valid, and only the rest is assigned again.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/accumulator.h"
#include "hemiola/steps/arrival_barrier.h"
#include "hemiola/steps/audit.h"
#include "hemiola/steps/local_planner.h"
#include "hemiola/steps/node_steps.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/rows/planner.h"
#include "hemiola/steps/scheduler.h"
#include "hemiola/steps/second_opinions.h"

namespace hemiola::steps {

// Callbacks into this node's cluster state machine.
struct ClusterLink {
  // For a stop or an admission. A program could say so only at the start of the next step.
  std::function<bool()> wants_pause = [] { return false; };
  std::function<void(const CatchUp&)> on_catch_up = [](const CatchUp&) {};
  std::function<void(const StepSample&, Instant)> on_step = [](const StepSample&, Instant) {};
  // The others have lost that much time because of the nodes that joined last.
  std::function<void(Duration)> add_to_pause = [](Duration) {};
};

class Coordinator {
 public:
  // The first three arguments must outlive this.
  Coordinator(const Options& options, const Accumulator& accumulator, LeadersMemory& memory,
              const std::vector<Member>& members, ClusterLink cluster);

  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_timer(Instant now, Outbox& out);
  // See RowPlanner::drain(). REQUIRES: departures are not deferred.
  Drain drain(std::span<const NodeId> nodes) {
    return rows_ ? rows_->drain(nodes) : Drain::complete;
  }

 private:
  // Continues the training from the statuses of all nodes.
  void resume(Instant now, Outbox& out);
  void take_status(NodeId node, const StepStatus& status, Outbox& out);
  void resume_planning(Outbox& out);
  std::vector<double> micro_batch_seconds() const;  // by node; 0 if unknown
  void on_local_step(NodeId node, LocalStepBegun begun, Instant now, Outbox& out);
  void on_arrival(NodeId node, const Arrival& arrival, Instant now, Outbox& out);
  void warn_of_several_at_once(uint32_t most_at_once, Outbox& out);
  void on_claim(NodeId node, Claim claim, Instant now, Outbox& out);
  void add_report(NodeId sender, MicroBatchReport report);
  void on_audit_answer(NodeId node, AuditAnswer answer, Instant now, Outbox& out);
  void on_sum_discarded(NodeId node, Instant now);
  bool is_audit_due(Instant now) const;
  void begin_audit(const std::vector<NodeId>& released, Instant now, Outbox& out);
  // Lets waiting nodes continue and assigns micro-batches. Calls begin_sum_or_repeat() once all
  // nodes are in the step and all its micro-batches are reported.
  void advance(Instant now, Outbox& out);
  bool are_all_reported() const;  // REQUIRES: a node has arrived
  bool is_audit_of_newcomers() const;
  void measure_wait_for_newcomers(Instant now, Outbox& out);
  void measure_slowdown(Instant now);
  void report_catch_up();
  void wake_by(Instant when, Outbox& out);
  void open_scheduler(Instant now);
  void assign_again(Instant now);  // the micro-batches that are not in `reports_`
  StepOutcome outcome_of_reports() const;
  // The step is repeated with new ranges if a gradient did not fit its range or the grid.
  void begin_sum_or_repeat(Instant now, Outbox& out);
  void begin_sum(StepOutcome outcome, Instant now, Outbox& out);
  void on_row_result(NodeId node, const RowResult& result, Outbox& out);
  uint32_t results_needed() const;
  void commit(Instant now, Outbox& out);
  // Completes sample_ with the estimates of the scheduler or the planner, and passes it on.
  void report_step(const auto& estimates, bool has_ended, Instant now);
  void send_to_all(Kind kind, const Bytes& body, Outbox& out) const;
  void fail(StepsFailed failure, Outbox& out);

  const Options& options_;
  LeadersMemory& memory_;
  const Accumulator& accumulator_;  // of this node, for its grid
  const uint32_t nodes_;
  const ClusterLink cluster_;
  std::optional<RowPlanner> rows_;  // if the job has tables
  Jury jury_;
  ArrivalBarrier barrier_{jury_};
  SecondOpinions second_opinions_{jury_, barrier_};
  MicroBatchScheduler scheduler_;
  std::optional<LocalPlanner> planner_;                  // set once all statuses have arrived
  std::vector<std::pair<NodeId, StepStatus>> statuses_;  // until all nodes have sent theirs
  bool has_failed_ = false;
  std::optional<Instant> timer_;  // when the earliest pending timer fires
  uint32_t steps_ended_ = 0;
  bool is_warm_ = false;  // see StepSample::is_untypical
  Instant last_step_ended_;
  CatchUp catch_up_;
  std::set<NodeId> newcomers_;  // until the steps are warm
  std::optional<Instant> waits_for_newcomers_since_;
  std::set<NodeId> unaudited_;  // because of their status, or of a discarded sum
  std::map<NodeId, Instant> last_claims_;
  bool are_audits_useful_ = true;
  Instant last_audit_;  // or when the generation began
  uint32_t rounds_of_last_audit_ = 1;
  // Of the last audit, unless that was a warm-up too. It includes the download from a device.
  Duration longest_answer_;

  // The state of the open step.
  StepSample sample_;
  Instant step_began_;  // later by the waits that count as a pause already
  OpenStep open_;
  std::optional<Audit> audit_;
  std::set<NodeId> idle_after_audit_;       // the others had begun the step before it
  std::map<uint32_t, SentReport> reports_;  // by micro-batch
  std::set<uint32_t> enqueued_;             // further ones in sums, according to the statuses
  std::optional<StepOutcome> outcome_;      // set during the all-reduce
  uint32_t nodes_with_result_ = 0;
};

}  // namespace hemiola::steps
