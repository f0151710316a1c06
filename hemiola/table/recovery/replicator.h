// Keeps copies of this node's partitions on other nodes, called their *followers*. A *partition* is
// a group of rows of a table (a matrix of parameters). Its *owner* is the node that applies the
// updates to it, and a row's *slot* is its position in the partition's memory.
//
// If the job stores each row on two nodes in order to survive failures, a partition has a follower
// on the node after its owner in the job's list of nodes, wrapping around. It also has one at its
// *home*, the node that should own it for the load to be balanced, if the home is not yet its owner
// (recovery/layout.h). Followers are updated in two ways, both of which run in the background:
//
// - A *sweep* sends a snapshot of the changed rows of every changed partition to its followers.
//   Sweeps are at least the time TableOptions::sync_interval apart, unless one is requested as
//   urgent, so a row that changes often is sent only once per sweep.
// - A *repair* sends a whole partition to a node that should be a follower but is not one yet. When
//   the partition has arrived, the copies on nodes that should no longer have one are dropped.
//
// A *push* is a numbered batch of updates that a node sends to the owner. The sender keeps it in a
// log until the owner reports it *safe*, that is, contained in all copies. Invariant: a copy of a
// partition lacks only pushes that are not safe yet, which their senders can resend. So a push is
// safe only when all followers have acknowledged a sweep that began after the push was applied, and
// not while a partition still has a *stale* copy: an outdated one on a node that is not a follower.
#pragma once

#include <deque>
#include <map>
#include <vector>

#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

// The other copies of a partition that this node owns.
struct OtherCopies {
  std::vector<NodeId> followers;
  std::vector<NodeId> stale;
  uint32_t known_rows = 0;    // all followers have, or are being sent, the rows in slots below this
  bool is_rewritten = false;  // the followers need a whole snapshot (Replicator::note_rewrite)
};

class Replicator {
 public:
  // `context` gives access to the node's current time and outgoing messages, and `table` is this
  // node's part of the table. `applied[n]` is the number of the last push from node n that has been
  // applied to this node's rows.
  Replicator(Context& context, NodeTable& table, const std::vector<uint64_t>& applied);

  // `copies` has an element for each partition of the table. With `repairs_may_pause`, repairs
  // pause while TableSet::pause_copying is set, which happens when the job is about to end for lack
  // of memory. Pass false if the workers do not start until the repairs are complete.
  void set_copies(std::vector<OtherCopies> copies, bool repairs_may_pause);
  // Begins to send. REQUIRES: every owned partition contains all pushes up to `applied`.
  void start() { started_ = true; }

  // Marks a row that this node owns as changed, so that the next sweep sends it.
  void note_change(const OwnedRow& row) {
    if (copies_[row.partition].followers.empty() || row.has(OwnedRow::kChanged)) return;
    row.set(OwnedRow::kChanged, true);
    std::vector<uint32_t>& changed = table_.store->owned(row.partition)->state.changed;
    if (changed.empty()) changed_partitions_.push_back(row.partition);
    changed.push_back(row.slot);
  }

  // Announces that any row of this partition may change or move to another slot without a
  // note_change(). The next sweep therefore sends the whole partition. Call it before rows move.
  // REQUIRES: the caller holds the lock of table_.store, which has this node's rows.
  void note_rewrite(uint32_t partition);

  // Returns the number of a sweep that will cover all changes so far. With `urgent` that sweep does
  // not wait for TableOptions::sync_interval to pass.
  uint64_t request_sweep(bool urgent);
  struct Sweep {
    uint64_t number = 0;
    std::vector<uint64_t> applied;  // each node's last applied push when the sweep began
  };
  // Returns the last sweep that all followers had acknowledged while no stale copy existed. The
  // pushes up to its `applied` are safe.
  const Sweep& safe_sweep() const { return safe_; }
  bool is_repaired() const { return started_ && repairs_.empty() && repairs_in_flight_ == 0; }

  // Handles a *section*, which is one typed part of a message from another node: `backup`
  // (snapshots), `drop` (the request to delete copies) or `backup_ack` (the acknowledgement of
  // either). Returns false if it is malformed.
  bool handle(const ReceivedSection& section);
  // Sends the sweeps and repairs that are due.
  void poll();
  // Call this when the set of nodes has changed. (A *generation* is the time between two such
  // changes.) For the recovery that follows, it records in each partition (CopyState in
  // store/partition.h) which pushes the partition contains, and which changed rows its followers
  // may lack. REQUIRES: set_copies() was called.
  void end_generation();

 private:
  struct SentSnapshot {
    uint32_t partition = 0;
    uint64_t version = 0;  // the partition's CopyState::version, which grows with each snapshot
    std::vector<uint32_t> changed;  // the slots of the rows that were sent
  };
  // The snapshots and drop requests that are sent together. Each receiver gets at most one message
  // of either kind, and acknowledges each.
  struct Batch {
    uint64_t number = 0;
    uint32_t missing_acks = 0;
    size_t bytes = 0;
    std::vector<SentSnapshot> snapshots;
    bool repairs = false;             // the batch belongs to a repair
    std::vector<uint32_t> filled;     // partitions that it sends whole to new followers
    size_t stale_copies = 0;          // how many stale copies the batch replaces or drops
    std::optional<Sweep> ends_sweep;  // the sweep of which this is the last batch
  };

  // The nodes that should be the partition's followers.
  std::vector<NodeId> wanted_followers(uint32_t partition) const;
  // For each node, the number of its last push that has been applied.
  Watermarks watermarks() const;
  bool may_begin_sweep();
  void continue_sweep();
  void send_repairs();
  // Adds the partition's stale copies, and those of followers that are not needed, to `drops_`.
  void collect_drops(uint32_t partition, Batch& batch);
  void send_snapshot(uint32_t partition, std::span<const NodeId> new_followers, Batch& batch);
  void append_to_section(NodeId to, const Bytes& snapshot, Batch& batch);
  Batch& begin_batch();
  // Removes the oldest batches, up to the first that still lacks an acknowledgement.
  void retire_batches();

  Context& context_;
  NodeTable& table_;
  const std::vector<uint64_t>& applied_;
  std::vector<OtherCopies> copies_;  // by partition
  bool repairs_may_pause_ = false;
  bool started_ = false;

  std::deque<uint32_t> changed_partitions_;  // may list some that a repair has already sent
  std::optional<Sweep> sweep_;               // the sweep that is being sent
  size_t left_in_sweep_ = 0;                 // how many of changed_partitions_ it has yet to send
  // The last sweep that has begun, the last that all followers have acknowledged, and safe_sweep().
  Sweep begun_, arrived_, safe_;
  // The last number that request_sweep() has returned, and the last that it returned with `urgent`.
  uint64_t requested_sweep_ = 0;
  uint64_t urgent_sweep_ = 0;
  Instant next_sweep_;  // the earliest start of a sweep without `urgent`

  std::deque<uint32_t> repairs_;  // partitions that lack a follower or have a copy to drop
  size_t repairs_in_flight_ = 0;  // the number of unacknowledged batches of repairs
  size_t stale_copies_ = 0;

  std::deque<Batch> batches_;  // in flight
  uint64_t last_batch_ = 0;
  size_t bytes_in_flight_ = 0;
  // By receiver: the `backup` section to which the current batch appends its snapshots.
  std::map<NodeId, Writer*> open_sections_;
  // By node: the partitions whose copies it should drop.
  std::map<NodeId, std::vector<uint32_t>> drops_;
};

}  // namespace hemiola::table
