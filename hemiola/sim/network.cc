#include "hemiola/sim/network.h"

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

namespace {

int64_t transfer_ns(size_t bytes, double bytes_per_second) {
  if (bytes_per_second <= 0) return 0;
  return std::llround(static_cast<double>(bytes) * 1e9 / bytes_per_second);
}

// Returns when a message that comes at `at` has passed a queue which is busy until `free_at`.
int64_t pass_queue(size_t bytes, double bytes_per_second, int64_t at, int64_t& free_at) {
  constexpr size_t kPacketBytes = 1500;
  const int64_t ns = transfer_ns(bytes, bytes_per_second);
  free_at = std::max(at, free_at) + ns;
  return bytes <= kPacketBytes ? at + ns : free_at;
}

}  // namespace

void NetworkModel::validate() const {
  const auto require = [](bool holds, const char* text) {
    if (!holds) throw Error(std::string("network model: ") + text);
  };
  require(latency.ns >= 0 && jitter.ns >= 0 && tail.ns >= 0 && detection_delay.ns >= 0,
          "latency, jitter, tail and detection_delay must not be negative");
  require(tail_chance >= 0 && tail_chance <= 1, "tail_chance must be between 0 and 1");
  require(link_bytes_per_second >= 0 && nic_bytes_per_second >= 0,
          "a bandwidth must not be negative (0 means unlimited)");
  for (const AccessLink& link : access) {
    require(
        link.up_bytes_per_second >= 0 && link.down_bytes_per_second >= 0 && link.latency.ns >= 0,
        "the bandwidths and the latency of an access link must not be negative");
  }
}

Network::Network(NetworkModel model, size_t nodes, uint64_t seed)
    : model_(model),
      nodes_(nodes),
      random_(seed),
      links_(nodes * nodes),
      access_of_(nodes),
      out_free_(nodes),
      in_free_(nodes),
      out_busy_(nodes),
      in_busy_(nodes) {
  model_.validate();
  for (const AccessLink& link : model_.access) accesses_.push_back({link});
  for (Access& access : accesses_) {
    for (const NodeId node : access.link.nodes) access_of_.at(node.value) = &access;
  }
}

std::optional<Instant> Network::depart(NodeId from, NodeId to, size_t body_bytes, Instant at) {
  Link& path = link(from, to);
  if (!path.open) return std::nullopt;
  const size_t bytes = wire_bytes(body_bytes);
  const int64_t card_ns = transfer_ns(bytes, model_.nic_bytes_per_second);
  const int64_t link_ns = transfer_ns(bytes, model_.link_bytes_per_second);
  // Each link has its own queue behind the card, so a busy link delays only its own messages.
  const int64_t start = std::max(at.ns, out_free_[from.value]);
  out_free_[from.value] = start + card_ns;
  out_busy_[from.value] += card_ns;
  path.free_at = std::max(start, path.free_at) + link_ns;
  const int64_t sent_at = std::max(path.free_at, start + card_ns);
  int64_t arrival = sent_at;
  if (Access* up = access_of_[from.value]; up && are_apart(from, to))
    arrival = pass_queue(bytes, up->link.up_bytes_per_second, arrival, up->up_free);
  arrival += delay(path, at).ns;
  path.last_arrival = std::max(arrival, path.last_arrival + 1);
  return Instant{path.last_arrival};
}

// An idle card processes a message while it arrives, so it adds no delay.
Instant Network::admit(NodeId from, NodeId to, size_t body_bytes, Instant at) {
  const size_t bytes = wire_bytes(body_bytes);
  int64_t done = at.ns;
  if (model_.nic_bytes_per_second > 0) {
    const int64_t card_ns = std::max<int64_t>(1, transfer_ns(bytes, model_.nic_bytes_per_second));
    done = in_free_[to.value] = std::max(done, in_free_[to.value] + card_ns);
    in_busy_[to.value] += card_ns;
  }
  int64_t& last = link(from, to).last_admitted;
  if (Access* down = access_of_[to.value]; down && are_apart(from, to))
    done = std::max(pass_queue(bytes, down->link.down_bytes_per_second, done, down->down_free),
                    last + 1);
  last = std::max(last, done);
  return Instant{done};
}

Duration Network::delay(const Link& path, Instant at) {
  int64_t ns = model_.latency.ns + up_to(model_.jitter).ns;
  if (model_.tail_chance > 0 && random_.chance(model_.tail_chance)) ns += up_to(model_.tail).ns;
  if (at.ns < path.clogged_until) ns += path.clog;
  const auto index = static_cast<size_t>(&path - links_.data());
  const Access *up = access_of_[index / nodes_], *down = access_of_[index % nodes_];
  if (up != down) ns += (up ? up->link.latency.ns : 0) + (down ? down->link.latency.ns : 0);
  return Duration{ns};
}

Duration Network::up_to(Duration most) {
  return Duration{static_cast<int64_t>(random_.below(static_cast<uint64_t>(most.ns) + 1))};
}

}  // namespace hemiola::sim
