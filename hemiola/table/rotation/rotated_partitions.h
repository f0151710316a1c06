// One node's state of a rotated table (rotation.h). It survives membership changes.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "hemiola/unstable/core/memory/arena.h"

namespace hemiola::table {

// The values of a partition. The workers that hold pointers into the buffer keep it alive.
using PartitionBuffer = std::shared_ptr<Arena<float>>;

struct RotatedPartition {
  bool owned = false;
  bool was_owned = false;  // it was the owner just before the membership last changed
  // Counts the snapshots of the partition, which its owner takes to move it or to back it up. If
  // this node owns the partition, this is the number of the latest snapshot. Otherwise it is the
  // number of the one in `retained`.
  uint64_t version = 0;
  // The latest version that is known to be backed up.
  uint64_t safe_version = 0;

  // Workers go on changing `working` if the partition moves away during a step. `base` then has the
  // values that were sent, and the difference is the residue.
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
  // The event loop holds it to change `all`, and other threads to read `all`.
  mutable std::mutex mutex;
  std::vector<RotatedPartition> all;
};

}  // namespace hemiola::table
