// What one node has of the partitions of a rotated table, whose partitions move as a whole to the
// node that needs them. It outlives changes of the membership, and rotation.h explains the protocol
// that changes it.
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
  // Counts the snapshots of the partition, which its owner takes to move it or to back it up. This
  // is the last one if the partition is owned, and otherwise that of `retained`.
  uint64_t version = 0;
  // The latest version that is known to be on two nodes of adjacent rank.
  uint64_t safe_version = 0;

  // What workers change: the partition itself, or what is left of it here after it has moved away
  // during a step. In that case `base` has the values that left, and the difference is a *residue*,
  // which must be added to the partition.
  PartitionBuffer working;
  PartitionBuffer base;

  // The newest snapshot that this node has seen, because it has sent the partition away or is its
  // backup. A node may also stand in as the backup of the initial values, for which it needs no
  // buffer.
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
