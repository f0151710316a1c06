#include "hemiola/agent/gateway.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>

#include "hemiola/control/secret.h"
#include "hemiola/control/this_process.h"

namespace hemiola::fleet {
namespace {

constexpr Duration kLinkRequestLimit = seconds(15), kProbeInterval = seconds(60);
// A probe costs nothing beside the traffic that it may take off the launcher.
constexpr Duration kProbeIntervalIfRelayed = seconds(5);

std::string gateway_name(MachineId machine) { return fmt::format("machine {}", machine); }

}  // namespace

Gateway::Gateway(MachineId self, const std::string& token, net::Listener listener,
                 std::string folder, Send send)
    : self_(self),
      folder_(std::move(folder)),
      send_(std::move(send)),
      connector_(token, gateway_name(self), std::move(listener)) {}

// The key is never checked, because the nodes authenticate each other.
Gateway::Bypass::Bypass(MachineId to, net::Connector::Result connection, Instant now)
    : peer(to), channel(std::move(connection), net::SigningKey(random_secret()), now) {}

std::string Gateway::listener_of(uint32_t node) const {
  return fmt::format("{}/node{}", folder_, node);
}

std::vector<Status::Probe> Gateway::probes() const {
  std::vector<Status::Probe> probes;
  for (const auto& [id, peer] : peers_) {
    if (peer.reached_at) probes.push_back({id, !peer.reached_at->empty()});
  }
  return probes;
}

std::set<std::string> Gateway::hosts() const {
  std::set<std::string> hosts;
  for (const auto& [id, peer] : peers_) {
    for (const std::string& text : peer.announced.addresses)
      hosts.insert(net::Address::parse(text).host);
  }
  return hosts;
}

void Gateway::set_peers(const std::vector<Orders::Peer>& peers) {
  auto before = std::exchange(peers_, {});
  for (const Orders::Peer& announced : peers) {
    Peer& peer = peers_[announced.machine] = before[announced.machine];
    if (std::exchange(peer.announced, announced).channel == announced.channel) continue;
    peer.next_probe = {};
    for (auto& [ticket, link] : relayed_) {
      if (announced.machine == self_ || announced.machine == link.peer) link.stream.rewind();
    }
  }
  std::erase_if(relayed_, [&](const auto& entry) { return !peers_.contains(entry.second.peer); });
  bypasses_.remove_if([&](const Bypass& bypass) { return !peers_.contains(bypass.peer); });
}

std::string Gateway::route_to(MachineId peer) const {
  return peers_.contains(peer) ? peers_.at(peer).reached_at.value_or("") : "";
}

void Gateway::dial(MachineId peer, const std::string& address, Why why, uint32_t node,
                   uint64_t ticket, Instant now) {
  connector_.dial(address, gateway_name(peer), {static_cast<uint64_t>(why) << 32 | node, ticket},
                  now);
}

void Gateway::open_link(net::Fd asker, uint32_t node, const std::string& address, Instant now) {
  const MachineId peer = std::strtoull(address.c_str() + (address.rfind('/') + 1), nullptr, 16);
  if (peer == self_) {
    auto [one, other] = uses_tcp_ ? net::loopback_pair() : net::socket_pair();
    if (pass_to_node(node, {std::move(one)})) {
      net::pass_socket(asker.get(), {std::move(other)});
    } else if (errno == ECONNREFUSED || errno == ENOENT) {
      net::pass_socket(asker.get(), {});
    }
  } else if (peers_.contains(peer)) {
    const uint64_t ticket = random_id();
    wanted_[ticket] = {std::move(asker), peer, now};
    if (route_to(peer).empty()) return send_(LinkRequest{peer, ticket, node});
    dial(peer, route_to(peer), Why::link, node, ticket, now);
  }
}

void Gateway::on(const LinkRequest& request, Instant now) {
  const auto [peer, ticket, node] = request;
  if (route_to(peer).empty()) {
    pass_to_node(node, relay(peer, ticket));
  } else {
    wanted_[ticket] = {{}, peer, now};
    dial(peer, route_to(peer), Why::call_back, node, ticket, now);
  }
}

void Gateway::on(const Segment& segment, Instant now) {
  if (auto wanted = wanted_.extract(segment.ticket)) {
    net::pass_socket(wanted.mapped().asker.get(), relay(segment.peer, segment.ticket));
  }
  if (segment.resets) {
    relayed_.erase(segment.ticket);
  } else if (relayed_.contains(segment.ticket)) {
    relayed_.at(segment.ticket).stream.on_segment(segment, now);
  } else {
    send_over(bypass_to(segment.peer),
              {.peer = segment.peer, .ticket = segment.ticket, .resets = true});
  }
}

void Gateway::probe(Peer& peer, Instant now) {
  peer.next_probe = now + (peer.wants_bypass ? kProbeIntervalIfRelayed : kProbeInterval);
  for (const std::string& text : peer.announced.addresses) {
    net::Address address = net::Address::parse(text);
    address.kind = net::Address::Kind::tcp;  // or a peer could name any socket of this machine
    if ((address.host == "0.0.0.0" || address.host == "::") && !launcher_host_.empty())
      address.host = launcher_host_;
    ++peer.open_probes;
    dial(peer.announced.machine, address.text(), Why::probe, 0, peer.announced.machine, now);
  }
}

void Gateway::on_probed(Peer& peer, const net::Connector::Result& result) {
  if (result.fd && peer.reached_at.value_or("").empty()) peer.reached_at = result.address;
  if (--peer.open_probes == 0 && !peer.reached_at) peer.reached_at = "";
}

void Gateway::on_connection(net::Connector::Result result, Instant now) {
  if (!result.dialled && !result.fd) return;  // a stranger
  const auto why = static_cast<Why>(result.purpose[0] >> 32);
  const uint64_t ticket = result.purpose[1];
  if (why == Why::probe) {
    if (result.dialled && peers_.contains(ticket)) on_probed(peers_.at(ticket), result);
    return;
  }
  if (why == Why::bypass) {
    const MachineId peer = ticket ^ self_;
    if (result.fd && peers_.contains(peer)) bypasses_.emplace_back(peer, std::move(result), now);
    return;
  }
  const auto wanted = wanted_.extract(ticket);
  if (!result.fd) {
    if (!wanted || !peers_.contains(wanted.mapped().peer)) return;
    Peer& peer = peers_.at(wanted.mapped().peer);
    peer.reached_at = "";
    peer.next_probe = {};
  } else if (result.dialled == (why == Why::call_back)) {  // a node of the peer has asked
    pass_to_node(static_cast<uint32_t>(result.purpose[0]), {std::move(result.fd), true});
  } else if (wanted) {
    net::pass_socket(wanted.mapped().asker.get(), {std::move(result.fd), true});
  }
}

bool Gateway::pass_to_node(uint32_t node, const net::PassedSocket& socket) const {
  const net::Fd listener = net::start_connect(net::unix_address(listener_of(node)));
  if (listener) net::pass_socket(listener.get(), socket);
  return static_cast<bool>(listener);
}

net::PassedSocket Gateway::relay(MachineId peer, uint64_t ticket) {
  auto [own, other] = net::socket_pair();
  relayed_.emplace(ticket, RelayedLink{std::move(own), peer});
  return {std::move(other), true};
}

void Gateway::watch(std::vector<pollfd>& fds) const {
  connector_.watch(fds);
  for (const Bypass& bypass : bypasses_) bypass.channel.watch(fds);
  for (const auto& [ticket, link] : relayed_) {
    const int events =
        (link.stream.room() > 0 ? POLLIN : 0) | (link.stream.output().empty() ? 0 : POLLOUT);
    if (events != 0) fds.push_back({link.node.get(), static_cast<short>(events), 0});
  }
}

void Gateway::copy(RelayedLink& link) {
  RelayStream& stream = link.stream;
  char bytes[64 << 10];
  for (ssize_t got = 1; got > 0 && stream.room() > 0;) {
    got = ::recv(link.node.get(), bytes, std::min(sizeof bytes, stream.room()), 0);
    if (got > 0) stream.write({bytes, static_cast<size_t>(got)});
    if (got == 0 || (got < 0 && errno != EAGAIN)) stream.end_input();
  }
  if (const std::string_view output = stream.output(); !output.empty()) {
    const ssize_t sent = ::send(link.node.get(), output.data(), output.size(), MSG_NOSIGNAL);
    stream.consume(sent >= 0 ? static_cast<size_t>(sent) : errno == EAGAIN ? 0 : output.size());
  }
  if (stream.has_output_ended()) ::shutdown(link.node.get(), SHUT_WR);
}

net::Channel* Gateway::bypass_to(MachineId peer) {
  for (Bypass& bypass : bypasses_) {
    if (bypass.peer == peer && bypass.is_open) return &bypass.channel;
  }
  return nullptr;
}

// A receiver ignores the segments that overtake others, so each new route begins with those.
void Gateway::rewind_links_to(MachineId peer) {
  for (auto& [ticket, link] : relayed_) {
    if (link.peer == peer) link.stream.rewind();
  }
}

void Gateway::serve_bypasses(Instant now) {
  for (Bypass& bypass : bypasses_) {
    const std::vector<Bytes> messages = bypass.channel.serve(now);
    Peer& peer = peers_.at(bypass.peer);
    if (!bypass.channel.peer_key().empty() && !std::exchange(bypass.is_open, true)) {
      restored_routes_ += std::exchange(peer.wants_bypass, false);
      rewind_links_to(bypass.peer);
    }
    for (const Bytes& bytes : messages) {
      auto message = decode_message(bytes);
      auto* segment = message ? std::get_if<Segment>(&*message) : nullptr;
      if (!segment) continue;
      segment->peer = bypass.peer;
      on(*segment, now);
    }
  }
  bypasses_.remove_if([&](const Bypass& bypass) {
    if (bypass.channel.error().empty()) return false;
    rewind_links_to(bypass.peer);
    return true;
  });
  for (const auto& [ticket, link] : relayed_) {
    if (!peers_.contains(link.peer) || bypass_to(link.peer)) continue;
    Peer& peer = peers_.at(link.peer);
    if (!std::exchange(peer.wants_bypass, true)) peer.next_probe = {};
  }
}

void Gateway::serve(Instant now) {
  for (auto& [id, peer] : peers_) {
    if (id != self_ && route_to(id).empty() && now >= peer.next_probe) probe(peer, now);
    if (!peer.wants_bypass || route_to(id).empty() || now < peer.next_bypass) continue;
    peer.next_bypass = now + kProbeIntervalIfRelayed;
    dial(id, route_to(id), Why::bypass, 0, id ^ self_, now);
  }
  for (auto& result : connector_.serve(now)) on_connection(std::move(result), now);
  serve_bypasses(now);
  for (auto& [ticket, link] : relayed_) copy(link);
  for (Bypass& bypass : bypasses_) {
    while (!bypass.channel.is_congested() && send_segments_over(&bypass.channel, now)) {
    }
  }
  std::erase_if(relayed_, [](const auto& entry) { return entry.second.stream.is_done(); });
  std::erase_if(wanted_,
                [&](const auto& entry) { return now - entry.second.since > kLinkRequestLimit; });
}

void Gateway::send_over(net::Channel* bypass, Segment segment) {
  bypass ? bypass->send(encode_message(std::move(segment))) : send_(std::move(segment));
}

bool Gateway::send_segments_over(net::Channel* bypass, Instant now) {
  bool has_sent = false;
  for (auto& [ticket, link] : relayed_) {
    if (bypass_to(link.peer) != bypass) continue;
    auto segment = link.stream.next_segment(now);
    if (!segment) continue;
    segment->peer = link.peer;
    segment->ticket = ticket;
    send_over(bypass, std::move(*segment));
    has_sent = true;
  }
  return has_sent;
}

}  // namespace hemiola::fleet
