// Opens the links of a machine's nodes, through one port. To reach a node of machine B, machine A
//
//  1. connects to B's gateway, if its last probe of B has succeeded; or else sends B a LinkRequest
//     through the launcher, upon which B
//  2. connects to A's gateway, if its last probe of A has succeeded; or else
//  3. starts a RelayStream.
//
// The gateways pass the sockets to the nodes, so only the third way costs a copy. The nodes then
// authenticate and encrypt as always, and retry if anything has failed.
//
// A node would take a closed link for a failure, so a relayed link is never opened again. When a
// probe succeeds, the gateways connect to each other, and move their streams to this *bypass*.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <set>

#include "hemiola/control/messages.h"
#include "hemiola/control/relay_stream.h"
#include "hemiola/net/channel.h"
#include "hemiola/net/connector.h"

namespace hemiola::fleet {

class Gateway {
 public:
  using Send = std::function<void(Message)>;

  // The nodes' sockets are in `folder`.
  Gateway(MachineId self, const std::string& token, net::Listener listener, std::string folder,
          Send send);

  uint16_t port() const { return connector_.port(); }
  std::string listener_of(uint32_t node) const;
  std::vector<Status::Probe> probes() const;
  // Those at which the machines of the job may be, including this one.
  std::set<std::string> hosts() const;
  // How often a direct route has been found to a machine whose links had been relayed.
  uint32_t restored_routes() const { return restored_routes_; }

  // Whether links within the machine use TCP.
  void set_uses_tcp(bool uses_tcp) { uses_tcp_ = uses_tcp; }
  // It stands in for the host of a peer that listens on all interfaces of the launcher's machine.
  void set_launcher_host(std::string host) { launcher_host_ = std::move(host); }
  void set_peers(const std::vector<Orders::Peer>& peers);
  // Passes the link over `asker`, or closes that.
  void open_link(net::Fd asker, uint32_t node, const std::string& address, Instant now);
  void on(const LinkRequest& request, Instant now);
  void on(const Segment& segment, Instant now);

  void watch(std::vector<pollfd>& fds) const;
  void serve(Instant now);
  // Sends one segment of each link that the launcher relays. Returns false if there was none.
  bool send_segments(Instant now) { return send_segments_over(nullptr, now); }

 private:
  // The first word of a connection's Purpose is Why, followed by a node; the second is a ticket.
  // That of a bypass is the XOR of the two machines.
  enum class Why : uint8_t { probe, link, call_back, bypass };

  struct Peer {
    Orders::Peer announced;
    std::optional<std::string> reached_at;  // unset until a probe has ended; empty if it failed
    size_t open_probes = 0;
    Instant next_probe, next_bypass;
    bool wants_bypass = false;  // the launcher has relayed a link since the last one was opened
  };
  struct Bypass {
    Bypass(MachineId to, net::Connector::Result connection, Instant now);
    MachineId peer;
    net::Channel channel;
    bool is_open = false;  // the peer has answered
  };
  struct WantedLink {
    net::Fd asker;  // empty if a node of the peer wants it
    MachineId peer = 0;
    Instant since;
  };
  struct RelayedLink {
    net::Fd node;
    MachineId peer = 0;
    RelayStream stream = RelayStream();
  };

  std::string route_to(MachineId peer) const;  // empty if there is none
  void dial(MachineId peer, const std::string& address, Why why, uint32_t node, uint64_t ticket,
            Instant now);
  void probe(Peer& peer, Instant now);
  void on_probed(Peer& peer, const net::Connector::Result& result);
  void on_connection(net::Connector::Result result, Instant now);
  bool pass_to_node(uint32_t node, const net::PassedSocket& socket) const;
  net::PassedSocket relay(MachineId peer, uint64_t ticket);
  static void copy(RelayedLink& link);
  net::Channel* bypass_to(MachineId peer);
  void rewind_links_to(MachineId peer);
  void serve_bypasses(Instant now);
  // Null stands for the launcher.
  void send_over(net::Channel* bypass, Segment segment);
  bool send_segments_over(net::Channel* bypass, Instant now);

  const MachineId self_;
  const std::string folder_;
  const Send send_;
  net::Connector connector_;
  std::string launcher_host_;
  bool uses_tcp_ = false;
  std::map<MachineId, Peer> peers_;
  // By ticket.
  std::map<uint64_t, WantedLink> wanted_;
  std::map<uint64_t, RelayedLink> relayed_;
  std::list<Bypass> bypasses_;  // two to one peer, if both have dialled
  uint32_t restored_routes_ = 0;
};

}  // namespace hemiola::fleet
