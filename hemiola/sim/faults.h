// The faults that can be injected into the simulation of a training cluster. A test lists them in
// the simulator's options (WorldOptions::faults), or draws a random schedule from a seed with
// random_faults().
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/sim/network.h"

namespace hemiola::sim {

// One fault. The functions below create each kind and describe its effect.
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
    store_data_loss
  };

  Kind kind{};
  Instant at;          // an instant in the past means now
  NodeId a;            // the node, or the sending end of a link
  NodeId b;            // the other end
  Duration span{};     // how long the fault lasts
  Duration extra{};    // clog: added to the latency
  double factor = 1;   // slow: work takes this many times as long
  bool reset = false;  // drop_link: to each end it looks as if the other had closed the connection
};

// Breaks the connection and loses the messages in flight, in both directions. Both ends get the
// event PeerLost (disconnected), and after `span` the event PeerUp (connected), whose flag `again`
// marks it as a reconnection.
Fault drop_link(Instant at, NodeId a, NodeId b, Duration span);
// Holds back messages from `from` to `to` during the span, then delivers them in order. Neither end
// gets an event. If the span is infinite (kWithoutEnd), they never arrive.
Fault cut_one_way(Instant at, NodeId from, NodeId to, Duration span);
// Messages sent during the span take longer by `extra`. It replaces an earlier clog of the link.
Fault clog(Instant at, NodeId from, NodeId to, Duration span, Duration extra);
// Stops the node's event loop and workers; its messages pile up. Ends after the span, or at a thaw.
Fault freeze(Instant at, NodeId node, Duration span);
Fault thaw(Instant at, NodeId node);
// Work that the node's workers begin during the span takes `factor` times as long. It replaces an
// earlier slowdown of the node.
Fault slow(Instant at, NodeId node, Duration span, double factor);
// Ends the node's process, workers included; connected peers get PeerLost.
Fault kill(Instant at, NodeId node);

// If the node's process has been killed or has ended, starts a new one in its place (the test
// supplies it through the callback WorldOptions::create_process).
Fault restart(Instant at, NodeId node);
// `a` loses the connection at once, but `b` notices only after the span: until then the messages
// that `b` sends to `a` are lost, and a new connection has to wait, because `b` considers the old
// one still open. Unlike after drop_link(), the nodes must reconnect by themselves.
Fault half_open(Instant at, NodeId a, NodeId b, Duration span);
// The membership store (the external service that records which nodes are in the job) does not
// answer during the span, and requests to store a new membership (list of nodes) are lost.
Fault store_outage(Instant at, Duration span);

// The membership store loses the membership, as if there had never been one.
Fault store_data_loss(Instant at);

// Asks the node to leave the job gracefully.
Fault leave(Instant at, NodeId node);

// For example "freeze node 2 at 1.500000 s for 0.250000 s"
std::string to_string(const Fault& fault);
// The plural name of a kind of fault, for printing counts, such as "lost links" or "freezes".
const char* plural_of(Fault::Kind kind);

// What a random schedule contains.
struct RandomFaultOptions {
  uint32_t nodes = 0;
  // Faults begin by this time. Only restarts and the clogs of a burst (see below) may begin later.
  Duration horizon = seconds(1);
  Duration longest = milliseconds(50);  // no fault lasts longer
  double faults_per_node = 2;           // on average
  // Whether these kinds may occur: drop_link, cut_one_way, clog, freeze, slow and half_open.
  bool drops = true;
  bool cuts = true;
  bool clogs = true;
  bool freezes = true;
  bool slows = true;
  bool half_opens = false;
  // How many kills there are. They hit the nodes in a random order, and a node is killed a second
  // time only if all have been hit and `restart_delay` is set.
  uint32_t kills = 0;
  // A killed node restarts after this time plus a random delay of up to `longest`; 0: never.
  Duration restart_delay{};
  uint32_t store_outages = 0;  // how many times, each for up to `longest`
};

// Returns a random schedule in order of time; equal arguments give equal schedules. Besides single
// faults it may contain a burst, in which the links of a random subset of the nodes are clogged one
// after the other, and then return to normal in a different order. FoundationDB's simulator calls
// this swizzling.
std::vector<Fault> random_faults(uint64_t seed, const RandomFaultOptions& options);

}  // namespace hemiola::sim
