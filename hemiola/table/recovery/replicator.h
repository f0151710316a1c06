// Keeps copies of this node's partitions (groups of a table's rows) on other nodes, called their
// *followers*.
//
// If the job has backups, a partition has a follower on the next node in the ring of ranks. It also
// has one at its *home*, the node that should own it, if that is not yet its owner
// (recovery/layout.h). Followers are updated in two ways, and workers wait for neither:
//
// - A *sweep* sends a snapshot of the changed rows of every changed partition to its followers.
//   Sweeps are at least the time TableOptions::pace apart, so a row that changes often is sent only
//   once in each.
// - A *repair* sends a whole partition to a missing follower. When that has arrived, the copies
//   that are no longer wanted are dropped.
//
// A *push* is a numbered batch of updates, which its sender keeps in a log until it is reported
// *safe*. Invariant: every copy of a partition, together with these logs, contains all updates that
// were reported safe. So pushes are safe only when all followers have acknowledged a later sweep,
// and not while a partition still has a *stale* copy: an outdated one on a node that is no
// follower.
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
  // `applied[n]` is the number of the last push of node n that the rows contain.
  Replicator(Context& context, NodeTable& table, const std::vector<uint64_t>& applied);

  // `copies` has an element for each partition of the table. With `repairs_may_pause`, repairs
  // pause while TableSet::pause_copying is set. Pass it only if no worker waits for them.
  void set_copies(std::vector<OtherCopies> copies, bool repairs_may_pause);
  // Begins to send. REQUIRES: `applied` is accurate for all owned partitions.
  void start() { started_ = true; }

  void note_change(const OwnedRow& row) {
    if (copies_[row.partition].followers.empty() || row.has(OwnedRow::kChanged)) return;
    row.set(OwnedRow::kChanged, true);
    std::vector<uint32_t>& changed = table_.store->owned(row.partition)->state.changed;
    if (changed.empty()) changed_partitions_.push_back(row.partition);
    changed.push_back(row.slot);
  }

  // Any rows of this partition may change or move to other slots, without a note_change(). The next
  // sweep therefore sends it whole. Call it before rows move. REQUIRES: the store's lock.
  void note_rewrite(uint32_t partition);

  // Returns the number of a sweep that will cover all changes so far. With `hurry` it does not wait
  // for TableOptions::pace to pass.
  uint64_t request_sweep(bool hurry);
  // The last sweep that is safe.
  struct Sweep {
    uint64_t number = 0;
    std::vector<uint64_t> applied;  // each node's last applied push when the sweep began
  };
  const Sweep& safe_sweep() const { return safe_; }
  bool is_repaired() const { return started_ && repairs_.empty() && repairs_in_flight_ == 0; }

  // Handles a `backup`, `drop` or `backup_ack` message. Returns false if it is malformed.
  bool take(const ReceivedSection& section);
  // Sends the sweeps and repairs that are due.
  void poll();
  // Call this when the set of nodes has changed. It records in each partition's CopyState which
  // pushes the partition contains, and what its followers may lack. REQUIRES: set_copies() was
  // called.
  void end_generation();

 private:
  struct SentSnapshot {
    uint32_t partition = 0;
    uint64_t version = 0;
    std::vector<uint32_t> changed;  // the slots of the rows that were sent
  };
  // What is sent in one go. Each receiver gets one message, and acknowledges it.
  struct Batch {
    uint64_t number = 0;
    uint32_t missing_acks = 0;
    size_t bytes = 0;
    std::vector<SentSnapshot> snapshots;
    bool repairs = false;             // the batch belongs to a repair
    std::vector<uint32_t> filled;     // partitions that have got new followers
    size_t stale_copies = 0;          // that it replaces or drops
    std::optional<Sweep> ends_sweep;  // the sweep of which this is the last batch
  };

  std::vector<NodeId> wanted_followers(uint32_t partition) const;
  // For each node, the number of its last push that has been applied.
  Watermarks watermarks() const;
  bool may_begin_sweep();
  void continue_sweep();
  void send_repairs();
  void collect_drops(uint32_t partition, Batch& batch);
  void send_snapshot(uint32_t partition, std::span<const NodeId> new_followers, Batch& batch);
  void append_to_section(NodeId to, const Bytes& snapshot, Batch& batch);
  Batch& begin_batch();
  void retire_batches();

  Context& context_;
  NodeTable& table_;
  const std::vector<uint64_t>& applied_;
  std::vector<OtherCopies> copies_;  // by partition
  bool repairs_may_pause_ = false;
  bool started_ = false;

  std::deque<uint32_t> changed_partitions_;  // some may have been sent by a repair since
  std::optional<Sweep> sweep_;               // that is being sent
  size_t left_in_sweep_ = 0;                 // of changed_partitions_
  Sweep begun_, arrived_, safe_;             // the last sweep that began, was acknowledged, is safe
  uint64_t requested_sweep_ = 0;
  uint64_t hurried_sweep_ = 0;
  Instant next_sweep_;

  std::deque<uint32_t> repairs_;  // partitions whose copies are not the wanted ones
  size_t repairs_in_flight_ = 0;  // batches
  size_t stale_copies_ = 0;

  std::deque<Batch> batches_;  // in flight
  uint64_t last_batch_ = 0;
  size_t bytes_in_flight_ = 0;
  std::map<NodeId, Writer*> open_sections_;  // of the batch that is being written
  // By node: the partitions whose copies it should drop.
  std::map<NodeId, std::vector<uint32_t>> drops_;
};

}  // namespace hemiola::table
