// Serves the calls of one node's workers (calls.h), and keeps the node's copy of the progress log.
// Most calls become a message to the leader, and stay pending until its answer arrives.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class WorkerCalls {
 public:
  // Both arguments must outlive this. `membership` is always the node's current one.
  WorkerCalls(const ClusterOptions& options, const Membership& membership)
      : options_(options), membership_(membership) {}

  const ProgressLog& log() const { return log_; }
  bool knows_of_work() const { return !log_.history().empty(); }
  // How many blocks this node's workers have received but not finished since start_work().
  size_t unfinished_blocks() const { return unfinished_blocks_.size(); }
  // The round of the sum for which all workers of this node are waiting, if any.
  std::optional<uint32_t> awaited_sum() const;

  void resume_from(ProgressLog log);
  void record_conclusion(Concluded how) { log_.add(how); }
  // Call this after the membership has been replaced.
  void on_membership_changed();
  // Merges the leader's `log` into this node's.
  void start_work(const ProgressLog& log);
  // Empties the log when the node leaves the job. The log would miss later work, so the job must
  // not be continued from it.
  void discard_log();
  // Forgets the pending calls without completing them.
  void drop_pending() { pending_.clear(); }
  // Completes the pending Finish calls if `ok`, and forgets all other calls.
  void on_job_over(bool ok, Outbox& out);

  // Calls of workers. REQUIRES: start_work() was called under the current membership.
  void request_blocks(NextBlock& call, Outbox& out);
  void take_fixed_block(NextBlock& call, bool job_is_stopping, Outbox& out);
  // On the leader: makes all nodes withhold fixed blocks until the next attempt to close the pass.
  void pause_fixed_blocks(uint32_t pass, Outbox& out);
  // Returns the worker's contribution, which the caller passes to the SumTree.
  [[nodiscard]] ReducePart reduce(Reduce& call, Outbox& out);
  void finish(ClusterCall& call, Outbox& out);

  // Messages from other nodes.
  void on_blocks_done(const BlocksDone& done);
  void on_give_block(const GiveBlock& give, Outbox& out);
  void on_reduce_sum(const ReduceSum& sum, Outbox& out);

 private:
  // How far a worker has come in a pass whose blocks are assigned in advance (NextBlock::fixed).
  struct FixedShare {
    uint32_t pass = 0;
    size_t next = 0;  // an index into `blocks`
    std::vector<uint32_t> blocks;
  };

  NodeId leader() const { return membership_.members[0].node; }
  void report_done(uint32_t pass, std::vector<BlockDone>& done, bool to_backup, Outbox& out);

  const ClusterOptions& options_;
  const Membership& membership_;
  std::vector<uint32_t> backup_ranks_;

  ProgressLog log_;
  ProgressLog resumed_log_;   // the work finished before the job was resumed
  ProgressLog log_at_start_;  // the work finished before the last start_work()
  std::set<uint32_t> unfinished_blocks_;
  uint32_t block_reports_ = 0;  // BlocksDone messages since the last contribution to a sum

  std::vector<ClusterCall*> pending_;  // in the order in which the calls arrived
  std::map<WorkerId, FixedShare> fixed_shares_;
  std::optional<uint32_t> paused_pass_;
  // The latest plan is kept so that it is hashed only once.
  std::shared_ptr<const BlockPlan> plan_;
  uint64_t plan_hash_ = 0;
};

}  // namespace hemiola
