// The backups of a rotated table.
//
// A partition is large and changes all the time, so it is backed up as a whole, in rounds that are
// normally a second or more apart. This node's change is safe when any node announces a backup of a
// version that contains it.
//
// The backup of a partition that was changed and then passed on is delayed. At the end of a pass
// all nodes begin a round, so its present owner usually backs up a later version meanwhile.
// Otherwise each of n nodes would back up every partition that moves. In a large job a delayed
// backup is also *quiet*: its receiver announces it only to its sender.
#pragma once

#include <deque>
#include <set>
#include <vector>

#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

// Returns where the values are in the outgoing frame, which is valid until the next Frames::open().
// Throws NonFiniteValue for a NaN or an infinity.
const float* send_partition(Context& context, const NodeTable& table, NodeId to, Section kind,
                            const PartitionHead& head, const float* values);

// The caller holds RotatedPartitions::mutex during poll(), on_backup() and on_safe().
class RotatedBackups {
 public:
  RotatedBackups(Context& context, NodeTable& table);

  void note_change(uint32_t partition);
  // Becoming the owner of a partition counts as a change.
  void note_arrival(uint32_t partition);
  // Whether a change was noted since the last round began.
  bool has_unsent_changes() const { return has_unsent_changes_; }

  // Rounds are numbered from 1. A round covers the changes that were noted before it began, and is
  // complete when all of them are safe.
  uint64_t reserve_round() { return ++last_reserved_; }
  void begin_round(uint64_t number);
  bool is_complete(uint64_t round) const { return round <= last_complete_; }
  Duration time_between_rounds() const;

  void on_backup(const ReceivedSection& section, const PartitionHead& head, const float* values);
  void on_safe(const PartitionHead& head);
  // Sends queued partitions as far as flow control allows, and completes the rounds whose changes
  // are safe.
  void poll();

 private:
  struct Round {
    uint64_t number = 0;
    std::vector<std::pair<uint32_t, uint64_t>> versions;  // (partition, version that must be safe)
  };

  RotatedPartition& partition(uint32_t number) const { return table_.rotated->all[number]; }
  bool needs_sending(uint32_t number) const;
  bool is_quiet(uint32_t number) const;

  Context& context_;
  NodeTable& table_;
  // False if the job stores each row on only one node, or if this node is leaving the job.
  const bool enabled_;
  std::vector<uint64_t> needed_;  // by partition: the first version with this node's last change
  std::vector<uint64_t> sent_;    // by partition: the last version that was sent to the backup node
  std::set<uint32_t> queue_;
  // Passed-on partitions whose backup is delayed. They enter the queue at `deferred_until_`.
  std::set<uint32_t> deferred_;
  Instant deferred_until_;
  std::deque<Round> rounds_;
  uint64_t last_reserved_ = 0;
  uint64_t last_complete_ = 0;
  bool has_unsent_changes_ = false;
  std::set<uint32_t> arrived_;  // partitions that have come to this node since the last round
  size_t bytes_of_last_round_ = 0;
};

}  // namespace hemiola::table
