// The faults that can be injected into a simulation.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/sim/network.h"

namespace hemiola::sim {

struct Fault {
  enum class Kind : uint8_t {
    drop_link,
    cut_one_way,
    clog,
    freeze,
    thaw,
    slow,
    kill,
    restart,
    store_outage,
    half_open,
    leave,
    store_data_loss,
    cut_from_store
  };

  Kind kind{};
  Instant at;  // an instant in the past means now
  NodeId a;    // the node, or the sending end of a link
  NodeId b;    // the other end
  Duration span{};
  Duration extra{};    // clog: added to the latency; store_outage: `unnoticed`
  double factor = 1;   // slow: work takes this many times as long
  bool reset = false;  // drop_link: to each end it looks as if the other had closed the connection
  LeaveAsked request = {};  // leave
};

// Loses the messages in flight in both directions. Both ends get PeerLost, and after `span` PeerUp.
Fault drop_link(Instant at, NodeId a, NodeId b, Duration span);
// Holds back messages from `from` to `to` during the span, then delivers them in order. Neither end
// gets an event. If the span is infinite (kWithoutEnd), they never arrive.
Fault cut_one_way(Instant at, NodeId from, NodeId to, Duration span);
// Messages sent during the span take longer by `extra`. It replaces an earlier clog of the link.
Fault clog(Instant at, NodeId from, NodeId to, Duration span, Duration extra);
// Stops the node's event loop and workers; its messages pile up. Ends after the span, or at a thaw.
Fault freeze(Instant at, NodeId node, Duration span);
Fault thaw(Instant at, NodeId node);
// Applies to work that begins during the span. It replaces an earlier slowdown of the node.
Fault slow(Instant at, NodeId node, Duration span, double factor);
// Ends the node's process, workers included; connected peers get PeerLost.
Fault kill(Instant at, NodeId node);

// If the node's process has ended, starts a new one with WorldOptions::create_process.
Fault restart(Instant at, NodeId node);
// `a` loses the connection at once, but `b` notices only after the span: until then the messages
// that `b` sends to `a` are lost, and a new connection has to wait, because `b` considers the old
// one still open. Unlike after drop_link(), the nodes must reconnect by themselves.
Fault half_open(Instant at, NodeId a, NodeId b, Duration span);
// The membership store does not answer during the span, and proposals are lost. Nodes get
// StoreLost once `unnoticed` has passed, which must be shorter.
Fault store_outage(Instant at, Duration span, Duration unnoticed = {});
// Likewise for one node, which the store does not hear either.
Fault cut_from_store(Instant at, NodeId node, Duration span);

// The membership store loses the membership, as if there had never been one.
Fault store_data_loss(Instant at);

Fault leave(Instant at, NodeId node, LeaveAsked request = {});

// For example "freeze node 2 at 1.500000 s for 0.250000 s"
std::string to_string(const Fault& fault);
bool involves_two_nodes(Fault::Kind kind);

}  // namespace hemiola::sim
