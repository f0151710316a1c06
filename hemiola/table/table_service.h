// The interface of the protocol that serves one parameter table (a matrix whose rows are
// distributed over the nodes) on one node. Its caller is the TableStateMachine, which runs all
// tables. RowService (row_service.h) implements it for tables whose rows are cached one by one, and
// Rotation (rotation/rotation.h) for tables whose partitions (groups of rows) move as a whole.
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

  // The next four methods are called at the start of a generation, in this order
  // (recovery/recovery.h). The first generation of a job needs only start().

  virtual void write_inventory(Writer& writer) const = 0;
  // Decides which node will own each partition. `inventories` has one entry per node, in the order
  // of the job's list of nodes (core/membership.h). Returns false if one is malformed.
  virtual bool plan(std::span<const Bytes> inventories) = 0;
  // Brings partitions to their planned owners. It may stop early so as not to block the node, and
  // is called again until it returns true. If no node has a copy of a row, `lost_rows` supplies it
  // from a checkpoint or with its initial values.
  virtual bool hand_over(LostRows& lost_rows) = 0;
  // Called when all nodes have their partitions.
  virtual void start() = 0;
  // Whether this node's workers may train. If the table exceeds a size limit
  // (TableOptions::large_bytes), they may do so while its backups are still being rebuilt.
  virtual bool is_ready_for_workers() const = 0;
  // The partitions that this node owns have exactly the backups (copies on other nodes) that they
  // should have: none is missing, and none is superfluous.
  virtual bool is_replicated() const = 0;
  // Some partitions are not on the nodes that should own them (recovery/layout.h), and move there
  // in the next generation.
  virtual bool needs_rebalancing() const { return false; }
  virtual void end_generation() = 0;

  // Handles one section, which is a part of another node's message that concerns this table.
  // Returns false if it is malformed.
  virtual bool handle(const ReceivedSection& section) = 0;
  // From start() on, this is called after every event, such as a message, a timer or a worker's
  // request. It sends the table's pending messages, such as rows and acknowledgements.
  virtual void poll() = 0;
  // This node's rows now contain all updates of clocks (training steps) below `complete`.
  // `at_barrier` says that the workers have reached the clock `complete` by meeting at a barrier.
  virtual void advance(Clock complete, bool at_barrier) = 0;

  // These handle the requests (*calls*) of workers; see calls.h. fetch() reads rows, and intend()
  // announces rows that will be used soon. push() updates rows; `part` has the call's updates for
  // this table. flush() passes on the changes that a worker has made directly through pointers to
  // rows; `uses` lists the rows to which it held pointers. The TableStateMachine completes a fetch
  // only after FetchCall::missing, the count of what the fetch still waits for, has become 0.
  virtual void fetch(FetchCall& call) = 0;
  virtual void push(const TableCall& call, TablePush& part) = 0;
  virtual void intend(const TableCall& call, std::vector<Intent>& intents) = 0;
  virtual void flush(const FlushCall& call, RowUses& uses) = 0;
  // Removes rows that have not been updated for a configured number of steps. It is only for sparse
  // tables, which create rows as new keys appear.
  virtual void expire(ExpireCall&) {}
  // Brings a partition to this node, and keeps it here while a worker trains on it. This is only
  // for tables whose partitions move (Rotation).
  virtual void reserve(ReserveCall&) {}
  // A node logs each update that it sends, until the row's owner confirms that it is applied and in
  // the backup, if there is one. If that log exceeds its size limit, so that workers must wait,
  // this returns the node that lags furthest behind in confirming.
  virtual std::optional<NodeId> backlog() const { return std::nullopt; }

  // Returns a number that stands for the updates that this node has *flushed* so far, that is,
  // passed on for delivery to other nodes. is_delivered() says whether these updates have reached
  // the owners of their rows, or are certain to arrive before any later message that reports a
  // worker's progress. Only then are other nodes told that the worker has reached a new clock.
  virtual uint64_t flushed() const = 0;
  virtual bool is_delivered(uint64_t flushed) const = 0;

  // A commit brings all flushed updates into the backups (safe_points.h). A node sends the changes
  // of its rows to the backups in numbered batches, called *rounds*.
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

  // Adds to `sum` the sizes of what the protocol stores besides rows, such as its log of updates.
  virtual void add_bookkeeping(TableStateMachine::Bookkeeping& sum) const = 0;
};

}  // namespace hemiola::table
