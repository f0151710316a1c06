#include "hemiola/table/rotation/reservations.h"

#include <algorithm>
#include <utility>

namespace hemiola::table {
namespace {

// A worker usually has reserved one partition to train on, one that is in transit, and one that its
// present holder is finishing.
constexpr size_t kUsualReservations = 3;
// A worker that has been granted nothing may be queued behind a slow worker. It then reserves more
// partitions than usual, so that it can overtake that worker.
constexpr size_t kNewReservationsIfIdle = 2;

}  // namespace

std::vector<uint32_t> Reservations::choose(WorkerId id, std::span<const Key> wanted) {
  Worker& worker = workers_[id];
  const size_t reserved = worker.awaited.size() + worker.granted.size();
  const size_t missing = kUsualReservations - std::min(kUsualReservations, reserved);
  const size_t count = worker.granted.empty() ? std::max(missing, kNewReservationsIfIdle) : missing;
  std::vector<uint32_t> chosen;
  for (size_t i = 0; i < wanted.size() && chosen.size() < count; ++i) {
    const auto partition = static_cast<uint32_t>(wanted[i].value);
    if (std::ranges::count(worker.granted, partition) > 0) continue;
    if (worker.awaited.insert(partition).second) chosen.push_back(partition);
  }
  return chosen;
}

bool Reservations::grant(WorkerId id, uint32_t partition) {
  const auto worker = workers_.find(id);
  if (worker == workers_.end() || worker->second.awaited.erase(partition) == 0) return false;
  worker->second.granted.push_back(partition);
  queues_.try_emplace(partition);
  return true;
}

std::optional<uint32_t> Reservations::begin_use(WorkerId id) {
  Worker& worker = workers_[id];
  if (worker.granted.empty()) return std::nullopt;
  worker.in_use = worker.granted.front();
  worker.granted.pop_front();
  return worker.in_use;
}

std::vector<PartitionRequest> Reservations::end_use(WorkerId id) {
  const auto partition = std::exchange(workers_[id].in_use, std::nullopt);
  if (!partition) return {};
  // After an ordinary access has taken a partition away, it may be granted to a second worker of
  // this node. The first of them to release it then takes the queue.
  const auto queue = queues_.extract(*partition);
  return queue ? std::move(queue.mapped()) : std::vector<PartitionRequest>();
}

bool Reservations::enqueue_if_held(const PartitionRequest& reservation) {
  const auto queue = queues_.find(reservation.partition);
  if (queue == queues_.end()) return false;
  queue->second.push_back(reservation);
  return true;
}

}  // namespace hemiola::table
