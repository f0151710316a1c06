#include "hemiola/cluster/peer_connections.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

constexpr Duration kFirstRetryPause = milliseconds(20);
constexpr Duration kLongestRetryPause = milliseconds(500);

}  // namespace

bool PeerConnections::is_dialling(NodeId peer, const std::string& address) const {
  return is_dialling(peer) && dials_.at(peer).address == address;
}

bool PeerConnections::awaits_result(NodeId peer) const {
  return is_dialling(peer) && dials_.at(peer).in_progress;
}

std::vector<NodeId> PeerConnections::dialled_peers() const {
  std::vector<NodeId> peers;
  for (const auto& [peer, d] : dials_) peers.push_back(peer);
  return peers;
}

void PeerConnections::dial(NodeId peer, const std::string& address, Instant now, Outbox& out,
                           bool has_listened) {
  dials_[peer] = {
      .address = address, .since = now, .pause = kFirstRetryPause, .has_listened = has_listened};
  out.dial(peer, address, has_listened);
}

void PeerConnections::on_connected(NodeId peer) {
  connected_.insert(peer);
  dials_.erase(peer);
}

void PeerConnections::retry_later(const PeerLost& lost, Instant now, Outbox& out) {
  Dial& d = dials_.at(lost.peer);
  d.in_progress = false;
  d.last_error = lost.why;
  d.next_attempt = now + d.pause;
  d.pause = std::min(d.pause + d.pause, kLongestRetryPause);
  out.wake_at(StateMachineId::cluster, d.next_attempt, retry_tag_);
}

std::string PeerConnections::give_up(const PeerLost& lost, Instant now) {
  Dial& d = dials_.at(lost.peer);
  d.in_progress = false;
  d.next_attempt = now + options_.join_timeout;
  std::string text = fmt::format("at {}: {}", d.address, lost.why);
  if (!lost.final) text += "; tried for " + text_of(now - d.since);
  return text;
}

void PeerConnections::retry_due(Instant now, Outbox& out) {
  for (auto& [peer, d] : dials_) {
    if (d.in_progress || now < d.next_attempt) continue;
    d.in_progress = true;
    out.dial(peer, d.address, d.has_listened);
  }
}

std::optional<PeerLost> PeerConnections::check_timeout(NodeId peer, Level level, Instant now,
                                                       Outbox& out) {
  Dial& d = dials_.at(peer);
  const Duration waited = now - d.since;
  if (d.in_progress && waited >= options_.join_timeout) {
    return PeerLost{peer, d.last_error.empty() ? "no answer" : d.last_error};
  }
  if (waited >= options_.silence_warn && !std::exchange(d.is_logged, true)) {
    out.log(level, fmt::format("waiting {} for {} at {}{}", text_of(waited), name_of(peer),
                               d.address, d.last_error.empty() ? "" : ": " + d.last_error));
  }
  return std::nullopt;
}

}  // namespace hemiola
