// The backups of a *rotated* table: a matrix of parameters whose partitions (groups of rows) move
// as a whole to the node that needs them, which then *owns* them (rotation.h). Each node sends its
// backups to one other node, its *backup node*.
//
// A partition is large and changes all the time, so it is backed up as a whole, in *rounds* that
// are normally a second or more apart. A partition's version number grows whenever its owner backs
// it up or passes it on. For each partition this class knows the first version that contains this
// node's last change. The change is *safe*, which means that it survives the failure of one node,
// when any node announces that it has received a backup of that version or a later one.
//
// A round also covers the partitions that the node has changed and then passed on to another node.
// Their backups are delayed by up to 20 ms. At the end of a pass over the data all nodes begin a
// round, so the partition's present owner usually backs up a later version meanwhile, and the
// delayed backup can be left out. Otherwise each of n nodes would back up every partition that
// moves. To save messages in a job with more than 32 nodes, a delayed backup is also *quiet*: its
// receiver announces it only to its sender, instead of to all nodes.
#pragma once

#include <deque>
#include <set>
#include <vector>

#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

// Sends a partition's values to node `to`, in a message of the type `kind`. `head` holds the
// partition's number and version. Returns where the values are in the outgoing message; the pointer
// is valid until the next message is begun (Frames::open()). Throws NonFiniteValue if a value is
// NaN or infinite.
const float* send_partition(Context& context, const NodeTable& table, NodeId to, Section kind,
                            const PartitionHead& head, const float* values);

// Only the thread that handles the node's messages uses this class. It must hold the mutex that
// guards the table's partitions while it calls poll(), on_backup() or on_safe(), which change them.
class RotatedBackups {
 public:
  // `context` gives access to the time and to outgoing messages, and `table` is this node's part of
  // the table.
  RotatedBackups(Context& context, NodeTable& table);

  // This node has changed a partition that it owns.
  void note_change(uint32_t partition);
  // This node has become the owner of a partition, which counts as a change. Once more than 8 MiB
  // of partitions have arrived, they are backed up without waiting for a round.
  void note_arrival(uint32_t partition);
  // Whether a change was noted since the last round began.
  bool has_unsent_changes() const { return has_unsent_changes_; }

  // Rounds are numbered from 1. reserve_round() returns the number for a later begin_round(). A
  // round covers the changes that were noted before it began, and is complete when all of them are
  // safe.
  uint64_t reserve_round() { return ++last_reserved_; }
  void begin_round(uint64_t number);
  bool is_complete(uint64_t round) const { return round <= last_complete_; }
  // How long to wait between rounds. It grows with the number of bytes that the last round covered.
  Duration time_between_rounds() const;

  // Handles a message (`section`) with a backup from another node, quiet or not, and announces that
  // this version is backed up.
  void on_backup(const ReceivedSection& section, const PartitionHead& head, const float* values);
  // Handles the announcement that a version of a partition has been backed up.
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
  bool is_quiet(uint32_t number) const;  // its backup would be announced only to this node

  Context& context_;
  NodeTable& table_;
  // False if the job stores each row on only one node, or if this node is leaving the job.
  const bool enabled_;
  std::vector<uint64_t> needed_;  // by partition: the first version with this node's last change
  std::vector<uint64_t> sent_;    // by partition: the last version that was sent to the backup node
  // The partitions that wait to be sent to the backup node.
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
