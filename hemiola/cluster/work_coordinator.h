// What the leader, the node that coordinates the job, does to organise the training itself, as
// opposed to managing the set of nodes. It assigns blocks (parts of the training data) to workers,
// computes sums of numbers that all workers contribute (an all-reduce), ends each *pass* (a loop
// over blocks, or another operation that all workers perform together), notices when all workers
// have finished training, and measures how long the job has run.
//
// Its state is rebuilt whenever the set of nodes changes. Each node then reports in a Ready message
// that it can work again, and includes its *progress log*, a record of the finished blocks and
// passes (progress_log.h). A new leader therefore needs nothing from the old one. This class never
// ends the job: it returns errors to its owner, the Coordinator, which does.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/reducer.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class WorkCoordinator {
 public:
  // Both arguments must outlive this. `membership` lists the job's nodes, its *members*, and the
  // Coordinator keeps it up to date.
  WorkCoordinator(const ClusterOptions& options, const Membership& membership)
      : options_(options), membership_(membership) {}

  const ProgressLog& log() const { return log_; }
  // How many rows of parameters the current members have recovered after nodes failed.
  const RowsRecovered& rows_recovered() const { return rows_recovered_; }

  // How long the job has run.
  Duration elapsed(Instant now) const;
  // Sets the job's running time to `elapsed` as of the instant `running_since`. With nullopt, the
  // time stays at `elapsed` and does not advance yet.
  void set_clock(Duration elapsed, std::optional<Instant> running_since);

  // Work under a new membership (set of nodes) begins with these three calls, in this order.
  // on_ready() is called once for each member.
  void on_membership_changed(Instant changed_at);
  void on_ready(const Ready& ready);
  void start(Instant now);
  // Notes that the node has left at its own request before training first began, so that the job's
  // statistics do not count it as failed.
  void on_left_before_work(NodeId node) { left_before_work_.insert(node); }

  // These return an error that must end the job, or an empty string. A *plan* says how the data of
  // a pass are divided into blocks. A WantBlock is a worker's request for blocks, and a ReducePart
  // is the contribution to a sum from workers with consecutive numbers. `out` collects the messages
  // to send.
  [[nodiscard]] std::string on_plan(uint32_t pass, std::shared_ptr<const BlockPlan> plan,
                                    Outbox& out);
  [[nodiscard]] std::string on_want_block(const WantBlock& want, Outbox& out);
  [[nodiscard]] std::string on_reduce_part(ReducePart part, Instant now, Outbox& out);

  // Whether all workers whose numbers `part` names exist.
  bool covers(const ReducePart& part) const { return reducer_.covers(part); }
  // Notes the sum for which all workers of the node are waiting, if any, according to its latest
  // heartbeat. Sums are numbered consecutively, and `round` is that number.
  void note_awaited_sum(NodeId node, std::optional<uint32_t> round) { awaited_sums_[node] = round; }

  void on_blocks_done(const BlocksDone& done, Instant now, Outbox& out);
  // Returns true once all workers have finished.
  bool on_finished(WorkerId worker, Instant now);

  // Interrupts the current pass, for example for a checkpoint, by refusing requests for blocks. A
  // worker that gets no block contributes to the sum that normally ends a pass. The pause lasts
  // until that sum is complete. If a worker was refused while blocks were left, the pass continues
  // after that sum. Requests for *urgent* blocks (WantBlock::urgent_blocks) are served even during
  // the pause. These are blocks that a failed node may have left half done, and that must be
  // repeated before a checkpoint can be taken.
  void pause() { paused_ = true; }
  // Assigns no more blocks, under this membership or a later one, so that the workers finish. Only
  // requests for urgent blocks are still served.
  void stop(Outbox& out);

  // Adds texts to the leader's heartbeat that name the nodes or workers that hold up a plan, a sum
  // or the end of the job.
  void describe_waits(Heartbeat& heartbeat, Instant now) const;

 private:
  BlockScheduler& scheduler() { return schedulers_.at(recent_plans_.back()); }
  bool knows_plan_of(uint32_t pass) const { return planned_pass_ && *planned_pass_ >= pass; }
  // Whether the request must be served even during a pause or a stop.
  bool is_urgent(const WantBlock& want) const;
  void refuse_block(const WantBlock& want, Outbox& out);
  // Sends out the result of a complete sum, unless reports of finished blocks are still missing.
  void announce_sum_if_due(Instant now, Outbox& out);
  // The workers whose contributions to this sum have not arrived. Those whose node is already
  // waiting for the result (note_awaited_sum()) are left out, unless that would leave none.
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
  size_t assigned_in_pass_ = 0;                    // how many blocks of planned_pass_ were assigned
  bool paused_ = false;
  bool stopping_ = false;

  // Sums are passed up a tree of nodes whose root is the leader (sum_tree.h). This adds up the
  // contributions of the leader's own workers and of its children in that tree. It expects 0
  // workers until it is replaced by one for the current membership.
  Reducer reducer_{0};
  std::optional<ReducePart> complete_sum_;  // while it waits for reports of finished blocks
  // Each contribution to a sum says how many BlocksDone messages (reports of finished blocks) the
  // contributing nodes have sent since their previous contribution. This is the total of those
  // counts, minus the messages that have arrived.
  int64_t block_reports_missing_ = 0;
  std::map<NodeId, std::optional<uint32_t>> awaited_sums_;

  // The workers that have finished, and when the first of them did.
  std::set<WorkerId> finished_;
  Instant first_finished_;
};

}  // namespace hemiola
