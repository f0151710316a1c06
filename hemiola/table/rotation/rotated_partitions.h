// One node's state of a *rotated* table, which is a matrix of parameters whose partitions (groups
// of rows) move as a whole to the node that needs them. The node that has a partition is its
// *owner*, and another node may keep a backup of it. This state outlives changes of the membership
// (the set of nodes), and rotation.h explains the protocol that changes it.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola::table {

// The values of a partition. The workers that hold pointers into the buffer keep it alive.
using PartitionBuffer = std::shared_ptr<Arena<float>>;

struct RotatedPartition {
  bool owned = false;      // this node is the owner
  bool was_owned = false;  // it was the owner just before the membership last changed
  // Counts the snapshots of the partition, which its owner takes to move it or to back it up. If
  // this node owns the partition, this is the number of the latest snapshot. Otherwise it is the
  // number of the one in `retained`.
  uint64_t version = 0;
  // The latest version that is known to be backed up. This means that the node that took the
  // snapshot has sent it to the next node in the list of nodes, which has confirmed its arrival.
  uint64_t safe_version = 0;

  // `working` has the values that workers change. If the partition moves away during a training
  // step, they go on changing this buffer. `base` then has the values that were sent away, and
  // `working` minus `base` is a *residue*, which this node adds to the partition after fetching it
  // back.
  PartitionBuffer working;
  PartitionBuffer base;

  // `retains` says that this node keeps a snapshot, because it has sent the partition away or
  // keeps its backup. `retained` is the newest snapshot that it has seen. It is null if the
  // snapshot consists of the table's initial values, which need no buffer.
  bool retains = false;
  PartitionBuffer retained;
  // If the job keeps no backups: the unique id of the process to which this node has sent the
  // partition. Otherwise 0.
  uint64_t sent_to = 0;
};

struct RotatedPartitions {
  // Held by the thread that handles the node's messages while it changes `all`, and by other
  // threads while they read `all`.
  mutable std::mutex mutex;
  std::vector<RotatedPartition> all;  // by the number of the partition
};

}  // namespace hemiola::table
