// Serves the calls (requests to the node's event loop, calls.h) by which one node's workers
// (training threads) ask for work, sum values over all workers of the job, and finish. It also
// keeps the node's copy of the progress log, which records the finished work (progress_log.h).
//
// Most calls become a message to the leader, the node that coordinates the job, and stay pending
// until its answer arrives. The log is kept up to date from the blocks (parts of the training data)
// that workers finish, and from the sums, such as the total loss, that the leader sends after each
// *pass*. A pass is one loop over all blocks, such as an epoch. Any other call that all workers
// make together, such as a barrier, counts as a pass without blocks.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class WorkerCalls {
 public:
  // Both arguments must outlive this. `membership` is always the node's current list of the job's
  // nodes.
  WorkerCalls(const ClusterOptions& options, const Membership& membership)
      : options_(options), membership_(membership) {}

  const ProgressLog& log() const { return log_; }
  // True if this node's log records that the job's nodes have begun to work.
  bool knows_of_work() const { return !log_.history().empty(); }
  // How many blocks this node's workers have received but not finished since start_work().
  size_t unfinished_blocks() const { return unfinished_blocks_.size(); }
  // If all workers of this node are waiting for a sum, this is its sequence number. Sums are
  // numbered from 0 under each membership.
  std::optional<uint32_t> awaited_sum() const;

  // Sets the log of a job that is resumed from a checkpoint.
  void resume_from(ProgressLog log);
  // Records in the log that the job's results are on disk.
  void record_conclusion(Concluded how) { log_.add(how); }
  // Call this after the membership has been replaced.
  void on_membership_changed();
  // Call this when the workers start under the current membership. It merges the leader's `log`
  // into this node's.
  void start_work(const ProgressLog& log);
  // Empties the log when the node leaves the job. The log would miss later work, so the job must
  // not be continued from it.
  void discard_log();
  // Forgets the pending calls without completing them.
  void drop_pending() { pending_.clear(); }
  // Completes the pending calls that were passed to finish() if the job has succeeded (`ok`), and
  // forgets all other calls.
  void on_job_over(bool ok, Outbox& out);

  // Calls of workers. request_blocks() asks the leader for work. take_fixed_block() instead takes
  // the next of the blocks that were assigned to the worker in advance, or none if the job is
  // ending early (`job_is_stopping`). reduce() sums over all workers, and finish() says that a
  // worker has done all its work. Messages and completed calls are appended to `out`.
  // REQUIRES: start_work() was called under the current membership.
  void request_blocks(NextBlock& call, Instant now, Outbox& out);
  void take_fixed_block(NextBlock& call, bool job_is_stopping, Outbox& out);
  // Returns the worker's contribution, which the caller sends towards the leader along the tree of
  // nodes in which sums are formed (sum_tree.h).
  [[nodiscard]] ReducePart reduce(Reduce& call, Instant now, Outbox& out);
  void finish(ClusterCall& call, Instant now, Outbox& out);

  // Messages from other nodes: blocks that were finished, the leader's answer to a request for
  // blocks, and the result of a sum.
  void on_blocks_done(const BlocksDone& done);
  void on_give_block(const GiveBlock& give, Outbox& out);
  void on_reduce_sum(const ReduceSum& sum, Outbox& out);

  // Writes a diagnostic message that says what a worker is waiting for, according to the leader's
  // latest heartbeat, once its call has been pending for ClusterOptions::log_wait.
  void log_long_waits(const Heartbeat& leader_status, Instant now, Outbox& out);

 private:
  struct PendingCall {
    ClusterCall* call = nullptr;
    Instant since;
    bool logged = false;  // log_long_waits() has reported it
  };
  // How far a worker has come in a pass whose blocks are assigned in advance (NextBlock::fixed).
  struct FixedShare {
    uint32_t pass = 0;
    size_t next = 0;  // an index into `blocks`
    std::vector<uint32_t> blocks;
  };

  NodeId leader() const { return membership_.members[0].node; }
  // Adds finished blocks to the progress log, and reports them to the leader and to the second node
  // of the membership, which records them in case the leader fails.
  void report_done(uint32_t pass, std::vector<BlockDone>& done, Outbox& out);
  std::string describe_wait(const ClusterCall& call, const Heartbeat& leader_status) const;

  const ClusterOptions& options_;
  const Membership& membership_;

  ProgressLog log_;
  ProgressLog resumed_log_;   // the work finished before the job was resumed
  ProgressLog log_at_start_;  // the work finished before the last start_work()
  std::set<uint32_t> unfinished_blocks_;
  uint32_t block_reports_ = 0;  // BlocksDone messages since the last contribution to a sum

  std::vector<PendingCall> pending_;  // in the order in which the calls arrived
  std::map<WorkerId, FixedShare> fixed_shares_;
  // Every request for blocks carries a hash of the list of all blocks, so that the leader can check
  // that it has the same list. The latest list is kept, so that it is hashed only once.
  std::shared_ptr<const BlockPlan> plan_;
  uint64_t plan_hash_ = 0;
};

}  // namespace hemiola
