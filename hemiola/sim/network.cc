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
}

Network::Network(NetworkModel model, size_t nodes, uint64_t seed)
    : model_(model),
      nodes_(nodes),
      random_(seed),
      links_(nodes * nodes),
      out_free_(nodes),
      in_free_(nodes),
      out_busy_(nodes),
      in_busy_(nodes) {
  model_.validate();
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
  const int64_t arrival = sent_at + delay(path, at).ns;
  path.last_arrival = std::max(arrival, path.last_arrival + 1);
  return Instant{path.last_arrival};
}

// An idle card processes a message while it arrives, so it adds no delay.
Instant Network::admit(NodeId to, size_t body_bytes, Instant at) {
  if (model_.nic_bytes_per_second <= 0) return at;
  int64_t& free_at = in_free_[to.value];
  const int64_t card_ns =
      std::max<int64_t>(1, transfer_ns(wire_bytes(body_bytes), model_.nic_bytes_per_second));
  free_at = std::max(at.ns, free_at + card_ns);
  in_busy_[to.value] += card_ns;
  return Instant{free_at};
}

Duration Network::delay(const Link& path, Instant at) {
  int64_t ns = model_.latency.ns + up_to(model_.jitter).ns;
  if (model_.tail_chance > 0 && random_.chance(model_.tail_chance)) ns += up_to(model_.tail).ns;
  if (at.ns < path.clogged_until) ns += path.clog;
  return Duration{ns};
}

Duration Network::up_to(Duration most) {
  return Duration{static_cast<int64_t>(random_.below(static_cast<uint64_t>(most.ns) + 1))};
}

}  // namespace hemiola::sim
