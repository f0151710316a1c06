// The messages of the tables, which travel as sections of frames (frames.h). The receiver handles
// each exactly once, and those of one sender in order.
//
// The comment on each kind begins with its contents. A "list" is a count followed by the elements.
// "Keys" and "records" fill the rest of the section. A record is a key followed by a row
// (store/row_format.h).
#pragma once

#include <cstdint>

#include "hemiola/core/types.h"
#include "hemiola/table/store/row_format.h"

namespace hemiola::table {

enum class Section : uint8_t {
  // Clocks (clock_tree.h)
  mark,      // ClockMark: the clock of the sender, or of its subtree
  progress,  // ClockMark, from a parent in the tree: the clock of the whole job

  // From a node that uses rows (cache/) to their owner (owner/)
  pull,         // PullHead, keys
  push,         // PushHead, updates, then their keys unless it names a pull
  unsubscribe,  // keys whose copies the sender has dropped
  released,     // keys of recalled leases that the sender has ended, after sending its changes
  credit,       // nothing: a worker of the sender has ended a step, so more refreshes may follow

  // From an owner
  rows,          // RowsHead, then records, or rows without keys in the order of a pull
  round_begins,  // nothing; precedes a long batch of refreshes, in an earlier frame
  round,         // Clock through which subscribed copies are complete; ends a batch of refreshes
  recall,        // keys whose leases must end
  grant,         // keys whose subscriptions become leases
  push_status,   // PushStatus

  // Backups (recovery/replicator.h)
  backup,          // the number of a batch, watermarks, then snapshots (recovery/snapshot.h)
  drop,            // the number of a batch, then a list of partitions that the receiver should drop
  backup_ack,      // the number of a batch that has arrived
  backup_request,  // to an owner, the number of a push that should become safe soon

  // Rotated partitions (rotation/rotation.h)
  partition_request,       // PartitionRequest
  partition,               // PartitionHead, floats: the receiver is its new owner
  partition_copy,          // PartitionHead, floats: for one worker to read
  partition_arrived,       // PartitionHead, to the home and, if needed, the previous owner
  partition_backup,        // PartitionHead, floats: for the receiver to keep as a backup
  partition_safe,          // PartitionHead, to all nodes: this version is now on two nodes
  partition_quiet_backup,  // as `partition_backup`, but only the sender gets `partition_safe`
  partition_reservation,   // PartitionRequest, to reserve it (rotation/reservations.h)

  // A round trip to the backup node, to show that all earlier messages have arrived (safe_points.h)
  ping,  // nothing; answered by `pong`
  pong,

  // The start of a generation (recovery/recovery.h)
  inventory,    // InventoryHead, then each table's inventory as a list of bytes
  handover,     // watermarks, then a snapshot of a partition that changes its owner
  handed_over,  // nothing: the sender has sent all its `handover` sections
  resent,       // PushHead::number of the sender's last push: it has resent all unsafe pushes
  // Sent to the leader, and only if partitions must still move to even out the load.
  replicated,  // nothing: all partitions that the sender owns are backed up
};

// How far the workers of a node, a subtree or the job have come.
struct ClockMark {
  uint32_t barriers = 0;  // how many barriers the sender has passed
  Clock start;            // the clock at which workers continued after the last barrier
  Clock clock;            // of the slowest worker; kClockNever if all wait at the next barrier
  Clock last;             // the highest clock among the workers that wait at the next barrier
  NodeId slowest;         // the node of the slowest worker
};

// What a node asks for, and what it gets. An owner may grant a subscription instead of a lease.
enum class CopyMode : uint32_t {
  temporary,     // the owner forgets that the copy exists
  subscription,  // the owner refreshes the copy when other nodes change the row
  lease,         // the only subscription of the row; its holder may delay its changes
  refresh,       // only in `rows`: new values for a subscription or lease
};

struct PullHead {
  uint32_t request = 0;  // identifies the pull; never 0
  // An index into the sender's NodeTable::caches.
  uint32_t cache = 0;
  CopyMode mode{};
  Clock needed;  // the answer waits until the rows have all updates of earlier clocks
};

struct RowsHead {
  uint64_t applied = 0;  // the number of the receiver's last push that these rows contain
  uint32_t request = 0;  // if not 0, these are all rows of that pull, without their keys
  uint32_t cache = 0;    // which of the receiver's caches, as in PullHead
  CopyMode mode{};
  Clock complete;  // the rows contain all updates of earlier clocks
};

struct PushHead {
  uint64_t number = 0;  // counts the sender's pushes to this table, through all generations
  UpdateKind kind{};
  uint32_t resent = 0;  // 1: resent in a new generation, so it may be a duplicate
  Clock clock;          // `bsp strict` applies pushes in the order of (clock, worker)
  WorkerId worker;
  OptimizerStep step;
  uint32_t pull = 0;  // if not 0, the keys are those of the pull with this PullHead::request
  // If not 0, the number of updates, which are coded without their zeros (codec/zero_skipping.h).
  uint32_t sparse_updates = 0;
};

// An owner's acknowledgement of a node's pushes. Both fields are values of PushHead::number.
struct PushStatus {
  uint64_t received = 0;  // the last push that has reached the owner
  uint64_t safe = 0;      // the last push that is also in all backups of the owner's partitions
};

struct PartitionRequest {
  uint32_t partition = 0;
  NodeId origin;
  // The worker that reserves the partition or wants a copy of it. It is kNoWorker if `origin` wants
  // to own the partition at once.
  WorkerId worker;
};

struct PartitionHead {
  uint64_t version = 0;
  uint32_t partition = 0;
  WorkerId worker;  // who gets the copy, or whose reservation is granted; otherwise kNoWorker
};

struct InventoryHead {
  uint64_t identity = 0;       // identifies the sending process; never 0
  uint64_t newest_source = 0;  // the number of the sender's newest checkpoint, or 0
};

// An entry of an inventory, which describes a node's copy of a partition. For a table that is not
// rotated, the inventory has the number of the node's last push, and then a list of these.
struct CopyRecord {
  uint32_t partition = 0;
  uint32_t rows = 0;
  uint64_t version = 0;
  // Another copy whose version is at least base_version can be brought up to this one's version by
  // sending it only the changed rows.
  uint64_t base_version = 0;
  uint64_t is_primary = 0;  // 1: the copy was last changed by this node as its owner
};

// An entry of an inventory, which says what a node knows of a rotated partition.
struct RotatedRecord {
  uint64_t has_copy = 0;
  uint64_t version = 0;
  uint64_t safe_version = 0;  // the latest that is known to be on two nodes
  // If the job keeps no backups: InventoryHead::identity of the node to which the sender has sent
  // the partition. Otherwise 0.
  uint64_t sent_to = 0;
};

}  // namespace hemiola::table
