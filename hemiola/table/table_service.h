// The interface of the protocol that serves one table on one node: RowService or Rotation.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "hemiola/table/calls.h"
#include "hemiola/table/context.h"
#include "hemiola/table/state_machine.h"

namespace hemiola::table {

class LostRows;

class TableService {
 public:
  virtual ~TableService() = default;

  // The next four methods are called at the start of a generation, in this order
  // (recovery/recovery.h). The first generation of a job needs only start().

  virtual void write_inventory(Writer& writer) const = 0;
  // Chooses the owners. `inventories` is indexed by rank. Returns false if one is malformed.
  virtual bool plan(std::span<const Bytes> inventories) = 0;
  // Brings partitions to their planned owners. It may stop early so as not to block the node, and
  // is called again until it returns true.
  virtual bool hand_over(LostRows& lost_rows) = 0;
  // Called when all nodes have their partitions.
  virtual void start() = 0;
  // For a table above TableOptions::large_bytes, this does not wait for the backups.
  virtual bool is_ready_for_workers() const = 0;
  // The owned partitions have exactly the backups that they should have.
  virtual bool is_replicated() const = 0;
  // Some partitions are not at their homes, and move there in the next generation.
  virtual bool needs_rebalancing() const { return false; }
  virtual void end_generation() = 0;

  // Returns false if the section is malformed.
  virtual bool handle(const ReceivedSection& section) = 0;
  // Sends pending messages. From start() on, it is called after every event that has used this
  // service, which every tick does, and at the time that it has last passed to Context::wake_at().
  virtual void poll() = 0;
  virtual bool polls_after_every_event() const { return false; }
  // This node's rows now contain all updates of clocks below `complete`.
  virtual void advance(Clock complete, bool at_barrier) = 0;

  // The workers' calls (calls.h). A fetch completes only after FetchCall::missing has become 0.
  virtual void fetch(FetchCall& call) = 0;
  virtual void push(const TableCall& call, TablePush& part) = 0;
  virtual void intend(const TableCall& call, std::span<Intent> intents) = 0;
  virtual void flush(const FlushCall& call, RowUses& uses) = 0;
  // Only for tables that bypass the cache.
  virtual void send_request(std::shared_ptr<RowRequest>) {}
  // Only for sparse tables.
  virtual void expire(ExpireCall&) {}
  // Only for rotated tables.
  virtual void reserve(ReserveCall&) {}
  // The size of the logged pushes that will become safe even if this node's workers wait.
  virtual size_t backlog_bytes() const { return 0; }
  // Asks the owners to make all pushes so far safe soon.
  virtual void request_backups() {}

  // flushed() stands for the updates passed on so far. They are delivered when they have reached
  // their owners or are certain to arrive before any later mark. Only then may a clock be
  // announced.
  virtual uint64_t flushed() const = 0;
  virtual bool is_delivered(uint64_t flushed) const = 0;

  // A commit brings all flushed updates into the backups (safe_points.h).
  struct Commit {
    uint64_t flushed = 0;  // stands for the updates to commit, like a result of flushed()
    uint64_t round = 0;    // the number of the round of backups that the commit waits for
  };
  virtual Commit begin_commit(bool urgent) = 0;  // `urgent`: a worker is waiting for it
  virtual bool is_committed(const Commit& commit) const = 0;
  // Whether some updates reach the backups only by a commit. Commits are then needed at regular
  // intervals, even if no worker asks for one.
  virtual bool holds_back_updates() const = 0;
  // The minimum time between the starts of two commits, unless a worker is waiting.
  virtual Duration time_between_commits() const = 0;

  virtual void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const = 0;
};

}  // namespace hemiola::table
