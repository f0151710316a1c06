// Lets the workers of a large job take turns with the partitions of a rotated table, without a
// central scheduler. A partition is a group of rows that moves as a whole (rotation.h).
//
// In one pass over the data, every worker needs every moving partition, and there are more of those
// than workers. One scheduler cannot arrange that many visits, and a fixed order would make all
// workers as slow as the slowest. So, much as in NOMAD (Yun et al., VLDB 2014), partitions move
// asynchronously:
//
//  1. A worker *reserves* the next few partitions that it needs.
//  2. A reservation goes to the partition's *owner*, the node that has it now, and waits until the
//     partition is free. It is then *granted*: the partition moves, the worker *holds* it, and the
//     remaining reservations follow it.
//  3. The worker trains on whichever partition it was granted first, and then releases it.
//
// A worker waits for a grant only while it holds none, so workers cannot wait for each other in a
// circle. Reservations serve only to avoid conflicts. An ordinary access still fetches a partition
// at once, so the guarantees of the table do not depend on them, and they are simply forgotten when
// the set of nodes changes.
//
// This class keeps one node's records, and Rotation sends the messages.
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
  // The side of this node's workers.

  // Returns the partitions that the worker should reserve now, and records that it does. `wanted`
  // has those that it still needs, in the order that it prefers.
  std::vector<uint32_t> choose(WorkerId worker, std::span<const Key> wanted);
  // Returns false if the worker has not reserved the partition.
  bool grant(WorkerId worker, uint32_t partition);
  // The worker begins to use the partition that it was granted first, if there is one.
  std::optional<uint32_t> begin_use(WorkerId worker);
  // Releases the partition that the worker has used, if any. Returns the reservations that have
  // waited for it, the oldest first.
  std::vector<PartitionRequest> end_use(WorkerId worker);

  // The side of a partition's owner.

  // Keeps the reservation and returns true if a worker of this node holds the partition.
  bool enqueue_if_held(const PartitionRequest& reservation);

 private:
  struct Worker {
    std::set<uint32_t> awaited;
    std::deque<uint32_t> granted;  // and not yet in use
    std::optional<uint32_t> in_use;
  };

  std::map<WorkerId, Worker> workers_;
  // For each partition that is granted to a worker of this node, the reservations that wait for it.
  std::map<uint32_t, std::vector<PartitionRequest>> queues_;
};

}  // namespace hemiola::table
