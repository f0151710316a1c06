// The leader's part in the training itself: it assigns blocks, completes sums, closes passes,
// notices when all workers have finished, and measures how long the job has run.
//
// Its state is rebuilt in each generation from the members' Ready messages, so a new leader needs
// nothing from the old one.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/work/block_scheduler.h"
#include "hemiola/cluster/work/pass_meter.h"
#include "hemiola/cluster/work/reducer.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class WorkCoordinator {
 public:
  // Both arguments must outlive this. The Coordinator keeps `membership` up to date.
  WorkCoordinator(const ClusterOptions& options, const Membership& membership)
      : options_(options), membership_(membership) {}

  const ProgressLog& log() const { return log_; }
  const RowsRecovered& rows_recovered() const { return rows_recovered_; }

  Duration elapsed(Instant now) const;
  // Sets the job's running time to `elapsed` as of the instant `running_since`. With nullopt, the
  // time stays at `elapsed` and does not advance yet.
  void set_clock(Duration elapsed, std::optional<Instant> running_since);

  // A generation begins with these three calls, in this order, with one on_ready() for each member.
  void on_membership_changed(Instant changed_at);
  void on_ready(const Ready& ready);
  void start(Instant now);
  // Keeps the history from counting the node as failed.
  void on_left_before_work(NodeId node) { left_before_work_.insert(node); }

  // A node that has asked for blocks of another plan than the leader's, and has got none.
  struct OtherPlan {
    NodeId node;
    std::string error;
  };
  [[nodiscard]] std::optional<OtherPlan> on_plan(uint32_t pass,
                                                 std::shared_ptr<const BlockPlan> plan, Instant now,
                                                 Outbox& out);
  [[nodiscard]] std::optional<OtherPlan> on_want_block(const WantBlock& want, Instant now,
                                                       Outbox& out);
  // Returns an error that must end the job, or an empty string.
  [[nodiscard]] std::string on_reduce_part(ReducePart part, Instant now, Outbox& out);

  void note_training(uint32_t pass) { training_pass_ = pass; }
  bool is_training() const { return training_pass_ == log_.pass(); }
  PassMeter::Samples take_samples() { return pass_meter_.take_samples(); }

  bool covers(const ReducePart& part) const { return reducer_.covers(part); }
  // Notes the node's latest Heartbeat::awaited_sum.
  void note_awaited_sum(NodeId node, std::optional<uint32_t> round) { awaited_sums_[node] = round; }

  void on_blocks_done(const BlocksDone& done, Instant now, Outbox& out);
  // Returns true once all workers have finished.
  bool on_finished(WorkerId worker);

  // Refuses requests for blocks until the next sum
  // is complete. If a worker was refused while blocks were left, the pass then continues.
  void pause() { paused_ = true; }
  // Assigns no more blocks, under this membership or a later one, so that the workers finish.
  void stop(Outbox& out);

  // Names the nodes or workers that hold up a plan, a sum or the end of the job. Empty if none do.
  std::string awaited() const;

 private:
  BlockScheduler& scheduler() { return schedulers_.at(recent_plans_.back()); }
  bool knows_plan_of(uint32_t pass) const { return planned_pass_ && *planned_pass_ >= pass; }
  void refuse_block(const WantBlock& want, Outbox& out);
  // Sends out the result of a complete sum, unless reports of finished blocks are still missing.
  void announce_sum_if_due(Instant now, Outbox& out);
  std::vector<WorkerId> late_workers(const Reducer::Waiting& sum) const;

  const ClusterOptions& options_;
  const Membership& membership_;

  Duration elapsed_before_;  // how long the job had run at running_since_
  std::optional<Instant> running_since_;

  ProgressLog log_;
  ProgressLog log_at_start_;  // log_ as it was when work began under this membership

  // Statistics of the latest change of the membership, for the job's history (history.h):
  std::optional<Instant> interrupted_since_;  // when the change stopped the work
  uint64_t unfinished_reported_ = 0;  // blocks that must be repeated, according to the members
  uint64_t unfinished_assigned_ = 0;  // the same, according to this leader's own records
  RowsRecovered rows_recovered_;
  std::set<NodeId> left_before_work_;

  std::map<uint64_t, BlockScheduler> schedulers_;  // by hash of the plan
  std::deque<uint64_t> recent_plans_;              // their hashes; the current one is the last
  std::optional<uint32_t> planned_pass_;           // the latest pass whose plan is known
  std::vector<WantBlock> waiting_for_plan_;        // requests for a pass whose plan is unknown
  std::set<uint32_t> assigned_;                    // blocks that are assigned and not yet finished
  std::optional<uint32_t> training_pass_;
  double examples_in_plan_ = 0;
  PassMeter pass_meter_;
  bool paused_ = false;
  bool stopping_ = false;

  // Adds up the parts of the leader's own workers and of its children (sum_tree.h).
  Reducer reducer_{0};
  std::optional<ReducePart> complete_sum_;  // while it waits for reports of finished blocks
  // The total of ReducePart::block_reports, minus the BlocksDone messages that have arrived.
  int64_t block_reports_missing_ = 0;
  std::map<NodeId, std::optional<uint32_t>> awaited_sums_;

  std::set<WorkerId> finished_;
};

}  // namespace hemiola
