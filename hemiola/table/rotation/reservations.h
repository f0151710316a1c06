// One node's bookkeeping for workers that take turns with rotated partitions without a scheduler,
// much as in NOMAD (Yun et al., VLDB 2014).
//
//  1. A worker reserves the next partitions that it needs, usually three.
//  2. A reservation waits at the owner until the partition is free. It is then granted: the
//     partition moves to the worker's node, and other reservations are forwarded there.
//  3. The worker trains on whichever partition it was granted first, and then releases it.
//
// A worker waits for a grant only while it holds no partition, so there is no deadlock. An access
// without a reservation still fetches a partition at once, so consistency does not depend on
// reservations, and they are forgotten when the membership changes.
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
  // Returns the partitions that the worker should reserve now, and records them as reserved.
  // `wanted` has the numbers of the partitions that it still needs, in the order that it prefers.
  std::vector<uint32_t> choose(WorkerId worker, std::span<const Key> wanted);
  // Records that the worker now holds the partition. Returns false if it was not reserved.
  bool grant(WorkerId worker, uint32_t partition);
  // The worker begins to use the partition that it was granted first, if there is one.
  std::optional<uint32_t> begin_use(WorkerId worker);
  // Returns the reservations that have waited for the released partition, the oldest first.
  std::vector<PartitionRequest> end_use(WorkerId worker);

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
