// The protocol of one parameter table on one node, as the TableStateMachine, which runs all tables,
// sees it. RowService (row_service.h) implements it for tables whose rows are cached one by one,
// and Rotation (rotation/rotation.h) for tables whose partitions (groups of rows) move as a whole.
//
// A *generation* is the time between two changes of the job's set of nodes. It starts with a
// recovery, in which the nodes exchange *inventories*: lists of the partitions of which they have
// copies.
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

  // The start of a generation, in this order (recovery/recovery.h). The first generation of a job
  // needs only start().

  virtual void write_inventory(Writer& writer) const = 0;
  // Decides from the inventories of all nodes, by rank, who owns what. Returns false if one is
  // malformed.
  virtual bool plan(std::span<const Bytes> inventories) = 0;
  // Does a limited part of the work of bringing partitions to their planned owners, and returns
  // true when all of it is done. `lost_rows` supplies rows of which no node has a copy.
  virtual bool hand_over(LostRows& lost_rows) = 0;
  // Called when all nodes have their partitions.
  virtual void start() = 0;
  virtual bool is_ready_for_workers() const = 0;
  // The partitions that this node owns have all the copies that they should have, and no others.
  virtual bool is_replicated() const = 0;
  // Some partitions are not on the nodes that should own them (recovery/layout.h), and move there
  // in the next generation.
  virtual bool needs_rebalancing() const { return false; }
  virtual void end_generation() = 0;

  // Handles one message of another node. Returns false if it is malformed.
  virtual bool take(const ReceivedSection& section) = 0;
  // Is called after every event, and sends whatever is due.
  virtual void poll() = 0;
  // This node's rows now contain all updates of clocks (training steps) below `complete`.
  virtual void advance(Clock complete, bool at_barrier) = 0;

  // The calls of workers (calls.h). They read rows, update rows, announce rows that will be used
  // soon, and pass on changes made in place. A fetch may complete when FetchCall::missing has
  // become 0.
  virtual void fetch(FetchCall& call) = 0;
  virtual void push(const TableCall& call, TablePush& part) = 0;
  virtual void intend(const TableCall& call, std::vector<Intent>& intents) = 0;
  virtual void flush(const FlushCall& call, RowUses& uses) = 0;
  virtual void expire(ExpireCall&) {}    // only for sparse tables
  virtual void reserve(ReserveCall&) {}  // only for rotated tables
  // Returns a node that lags so far behind in confirming this node's updates that workers must
  // wait.
  virtual std::optional<NodeId> backlog() const { return std::nullopt; }

  // Returns a number that stands for the updates flushed so far. A worker's new clock is announced
  // to other nodes only when is_delivered() holds for this number.
  virtual uint64_t flushed() const = 0;
  virtual bool is_delivered(uint64_t flushed) const = 0;

  // A commit brings all flushed updates into the backups, the copies on other nodes
  // (safe_points.h).
  struct Commit {
    uint64_t flushed = 0;
    uint64_t round = 0;  // the round of backups that must complete
  };
  virtual Commit begin_commit(bool hurry) = 0;  // `hurry`: a worker is waiting for it
  virtual bool is_committed(const Commit& commit) const = 0;
  // Whether some updates reach the backups only by a commit. Commits are then needed even if nobody
  // asks.
  virtual bool holds_back_updates() const = 0;
  virtual Duration time_between_commits() const = 0;

  virtual void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const = 0;
};

}  // namespace hemiola::table
