// Keeps copies of this node's partitions on their *followers*: the backup node, if the job has
// backups, and the partition's home, if that is not yet its owner. It works in the background:
//
// - A *sweep* sends the changed rows of every partition to its followers.
// - A *repair* sends a whole partition to a new follower, and then drops the unwanted copies.
//
// A sweep sends a row once however often it has changed, so large sweeps are rare, unless a node
// needs its pushes to become safe.
//
// Invariant: a copy of a partition lacks only pushes that are not safe yet, which their senders can
// resend. So a push is safe only when all followers have acknowledged a sweep that began after it
// was applied, and not while there is a *stale* copy: an outdated one on a node that is not a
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
  // `applied` is PushApplier::applied().
  Replicator(Context& context, NodeTable& table, const std::vector<uint64_t>& applied);

  // `copies` is indexed by partition. With `repairs_may_pause`, repairs obey
  // TableSet::pause_copying. Pass false if the workers wait for the repairs.
  void set_copies(std::vector<OtherCopies> copies, bool repairs_may_pause);
  // Begins to send. REQUIRES: every owned partition contains all pushes up to `applied`.
  void start() { started_ = true; }

  // Call this at position `i` of a loop that passes `rows` to note_change().
  [[gnu::always_inline]] void prefetch_ahead(std::span<const OwnedRow> rows, size_t i) const {
    if (i + 2 * kPrefetchDistance >= rows.size()) return;
    const uint32_t far = rows[i + 2 * kPrefetchDistance].partition;
    __builtin_prefetch(&copies_[far]);
    if (const Partition* owned = table_.store->owned(far))
      __builtin_prefetch(&owned->state.changed);
    if (const Partition* owned = table_.store->owned(rows[i + kPrefetchDistance].partition))
      __builtin_prefetch(owned->state.changed.data() + owned->state.changed.size());
  }
  void note_change(const OwnedRow& row) {
    if (copies_[row.partition].followers.empty() || row.has(OwnedRow::kChanged)) return;
    row.set(OwnedRow::kChanged, true);
    std::vector<uint32_t>& changed = table_.store->owned(row.partition)->state.changed;
    if (changed.empty()) changed_partitions_.push_back(row.partition);
    changed.push_back(row.slot);
  }

  // Makes the next sweep send the whole partition. Call it before rows move to other slots or
  // change without note_change(). REQUIRES: the caller holds the lock of table_.store.
  void note_rewrite(uint32_t partition);

  // Returns the number of a sweep that will cover all changes so far. With `urgent` that sweep
  // begins at once.
  uint64_t request_sweep(bool urgent);
  struct Sweep {
    uint64_t number = 0;
    std::vector<uint64_t> applied;  // each node's last applied push when the sweep began
  };
  // The pushes up to this sweep's `applied` are safe.
  const Sweep& safe_sweep() const { return safe_; }
  bool is_repaired() const { return started_ && repairs_.empty() && repairs_in_flight_ == 0; }

  // Handles the sections about backups. Returns false if one is malformed.
  bool handle(const ReceivedSection& section);
  // Sends the sweeps and repairs that are due.
  void poll();
  // Records in each partition's CopyState which pushes it contains, and which changed rows its
  // followers may lack. REQUIRES: set_copies() was called.
  void end_generation();

 private:
  struct SentSnapshot {
    uint32_t partition = 0;
    uint64_t version = 0;
    std::vector<uint32_t> changed;  // the slots of the rows that were sent
  };
  // The snapshots and drop requests that are sent together. Each receiver gets at most one message
  // of either kind, and acknowledges each.
  struct Batch {
    uint64_t number = 0;
    uint32_t missing_acks = 0;
    size_t bytes = 0;
    std::vector<SentSnapshot> snapshots;
    bool repairs = false;
    std::vector<uint32_t> filled;     // partitions that it sends whole to new followers
    size_t stale_copies = 0;          // how many stale copies the batch replaces or drops
    std::optional<Sweep> ends_sweep;  // the sweep of which this is the last batch
  };

  std::vector<NodeId> wanted_followers(uint32_t partition) const;
  Watermarks watermarks() const;
  Duration time_between_sweeps() const;
  bool may_begin_sweep();
  void continue_sweep();
  void send_repairs();
  // Adds the partition's stale copies, and those of followers that are not needed, to `drops_`.
  void collect_drops(uint32_t partition, Batch& batch);
  void send_snapshot(uint32_t partition, std::span<const NodeId> new_followers, Batch& batch);
  // The batch's section for this node. The next snapshot has about `snapshot_bytes`.
  Writer& section_for(NodeId to, size_t snapshot_bytes, Batch& batch);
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
  // When the last sweep that had changes began, and how much it has sent.
  Instant swept_at_;
  size_t swept_bytes_ = 0;
  std::map<NodeId, uint64_t>
      requested_pushes_;  // of `backup_request`s that `begun_` does not cover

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
