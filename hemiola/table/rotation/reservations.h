// Lets the workers of a job with many nodes take turns with the partitions of a rotated table,
// without a central scheduler. A rotated table is a matrix of parameters whose rows move to the
// node that trains on them next, and a partition is a group of rows that moves as a whole
// (rotation.h).
//
// In one epoch, every worker needs each partition of the table, and there are more partitions than
// workers. One scheduler is too slow to arrange a move for each pair of a worker and a partition,
// and a fixed order would make all workers as slow as the slowest. So, much as in NOMAD (Yun et
// al., VLDB 2014), partitions move asynchronously:
//
//  1. A worker *reserves* the next partitions that it needs, usually three.
//  2. A reservation goes to the partition's *owner*, the node that has it now, and waits until the
//     partition is free. It is then *granted*: the partition moves to the worker's node, the worker
//     *holds* it, and other reservations for it are forwarded to that node.
//  3. The worker trains on whichever partition it was granted first, and then releases it.
//
// A worker waits for a grant only while it holds no partition, so the workers cannot deadlock.
// Reservations serve only to avoid conflicts. A read or write without a reservation still fetches a
// partition at once, so the consistency of the table does not depend on reservations, and they are
// simply forgotten when the set of nodes changes.
//
// This class does one node's bookkeeping, and the class Rotation sends the messages.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "hemiola/table/messages.h"

namespace hemiola::table {

class Reservations {
 public:
  // Functions for the reservations that this node's workers make.

  // Returns the partitions that the worker should reserve now, and records them as reserved.
  // `wanted` has the numbers of the partitions that it still needs, in the order that it prefers.
  std::vector<uint32_t> choose(WorkerId worker, std::span<const Key> wanted);
  // Records that the worker now holds the partition. Returns false if it was not reserved.
  bool grant(WorkerId worker, uint32_t partition);
  // The worker begins to use the partition that it was granted first, if there is one.
  std::optional<uint32_t> begin_use(WorkerId worker);
  // Releases the partition that begin_use() has returned for the worker, if any. Returns the
  // reservations that have waited for it, the oldest first.
  std::vector<PartitionRequest> end_use(WorkerId worker);

  // A function for the reservations that arrive at this node as a partition's owner.

  // If a worker of this node holds the partition, queues the reservation and returns true.
  bool enqueue_if_held(const PartitionRequest& reservation);

 private:
  struct Worker {
    std::set<uint32_t> awaited;    // reserved and not yet granted
    std::deque<uint32_t> granted;  // granted and not yet in use
    std::optional<uint32_t> in_use;
  };

  std::map<WorkerId, Worker> workers_;
  // For each partition that is granted to a worker of this node, the reservations that wait for it.
  std::map<uint32_t, std::vector<PartitionRequest>> queues_;
};

}  // namespace hemiola::table
