// One node's state of a *rotated* table, whose partitions (groups of rows) move as a whole to the
// node that needs them. It outlives changes of the membership (the set of nodes), and rotation.h
// explains the protocol that changes it.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola::table {

// Shared with the workers that hold pointers into it.
using PartitionBuffer = std::shared_ptr<Arena<float>>;

struct RotatedPartition {
  bool owned = false;
  bool was_owned = false;  // when the membership last changed
  // Counts the snapshots of the partition, which its owner takes to move it or to back it up. If
  // this node owns the partition, this is the number of the latest snapshot. Otherwise it is the
  // number of the one in `retained`.
  uint64_t version = 0;
  // The latest version that is known to be on two nodes that are neighbours in the membership, as
  // an owner and its backup are.
  uint64_t safe_version = 0;

  // What workers change: the partition itself, or what is left of it here after it has moved away
  // during a step. In that case `base` has the values that left, and the difference is a *residue*,
  // which must be added to the partition.
  PartitionBuffer working;
  PartitionBuffer base;

  // `retains` says that this node keeps a snapshot, because it has sent the partition away or is
  // its backup. `retained` is the newest that it has seen. It is null for the initial values, which
  // need no buffer.
  bool retains = false;
  PartitionBuffer retained;
  uint64_t given_to = 0;  // without backups: the identity of the node that it was sent to
};

struct RotatedPartitions {
  // The event loop holds it while it changes `all`, and other threads while they read it.
  mutable std::mutex mutex;
  std::vector<RotatedPartition> all;
};

}  // namespace hemiola::table
