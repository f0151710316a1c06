// The leader's side of tables in exact steps (exchange.h): it tells the nodes who holds what, and
// paces the copying.
//
// A *round* of copies is part of a step, and delays its commit until they have arrived. A round
// should cost a quarter of a step, and if it costs more, steps without copies follow.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/steps/messages.h"
#include "hemiola/steps/options.h"
#include "hemiola/steps/rows/placement.h"
#include "hemiola/steps/rows/speed_weights.h"

namespace hemiola::steps {

class RowPlanner {
 public:
  RowPlanner(const Options& options, std::span<const Member> members);

  // Call the first for each node, with the number of committed steps that it has not heard of. The
  // second then returns why the job cannot go on, or sends the plan.
  void on_status(NodeId node, const RowStatus& status, uint64_t steps_behind);
  std::optional<StepsFailed> resume(Instant now, Outbox& out);

  // Call this before resume() and each commit(); see SpeedWeights::update().
  void on_speeds(std::span<const double> micro_batch_seconds, Instant now, bool have_lasted);
  // Returns a node whose copy of some rows differs from this one's, if there is any.
  std::optional<NodeId> on_result(NodeId node, const RowResult& result);
  void on_copies_received(Instant now) { round_ended_ = now; }
  // Sends the plan of the next step, if that differs.
  void commit(Instant now, Outbox& out);
  bool is_copying() const { return !plan_.moves.empty(); }

  // The nodes want to leave, which they can when every partition has another holder.
  Drain drain(std::span<const NodeId> nodes);

 private:
  void estimate_partition_bytes();
  void adapt_rounds(Instant now);
  void plan_round(Instant now, Outbox& out);
  void report_copies(Outbox& out);
  void warn_of_single_copies(Outbox& out);
  void send_plan(Outbox& out) const;

  const Duration shortest_round_;
  HolderFleet fleet_;
  SpeedWeights speeds_;
  RowPlan plan_;
  std::vector<bool> has_origin_;  // by node
  uint64_t origin_bytes_ = 0;
  std::map<size_t, std::pair<NodeId, uint64_t>> hashes_;  // of the open step, by their index

  double round_bytes_;  // that one node may send or receive
  std::optional<Instant> committed_at_;
  Duration step_without_copies_;  // the latest, or 0
  Instant round_began_, round_ended_, next_round_;
  bool has_copied_ = false;  // since report_copies()
  bool has_warned_ = false;
};

}  // namespace hemiola::steps
