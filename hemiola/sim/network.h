// Models when a message arrives, after queueing at the sender's network card and uplink, the link's
// bandwidth and latency, and queueing at the receiver's downlink and card. The messages and the
// clock are in the World.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "hemiola/core/random.h"
#include "hemiola/core/types.h"

namespace hemiola::sim {

inline constexpr Instant kForever{std::numeric_limits<int64_t>::max()};
inline constexpr Duration kWithoutEnd{std::numeric_limits<int64_t>::max()};

// Returns at + span, or kForever if the span has no end.
constexpr Instant until(Instant at, Duration span) {
  return span.ns >= kForever.ns - at.ns ? kForever : at + span;
}

// Connects a machine or a site to the rest of the network. Its nodes share it, and bypass it among
// themselves. As with fair queueing, a single packet does not wait for the messages of other links.
struct AccessLink {
  std::vector<NodeId> nodes;
  double up_bytes_per_second = 0, down_bytes_per_second = 0;  // 0: no limit
  Duration latency = {};                                      // one way
};

struct NetworkModel {
  Duration latency = microseconds(50);   // one way, of every link
  Duration jitter = microseconds(10);    // up to this much more, drawn for each message
  double tail_chance = 0;                // this share of the messages takes longer still,
  Duration tail = milliseconds(1);       // by up to this much
  double link_bytes_per_second = 0;      // of each link and direction; 0: no limit
  double nic_bytes_per_second = 1.25e9;  // of each node and direction; 0: no limit
  // Added to the size of each message. A real header has kFrameHeaderBytes, which is 44.
  uint32_t frame_bytes = 32;
  Duration detection_delay = milliseconds(1);  // a node notices a lost connection within this time
  std::vector<AccessLink> access = {};

  // Throws Error if a field is out of range.
  void validate() const;
};

// One direction of a link. Integer times are in nanoseconds, and slots index the World's events.
struct Link {
  int64_t free_at = 0;        // when the sender may start the next message
  int64_t last_arrival = 0;   // later messages arrive after this
  int64_t last_admitted = 0;  // when the receiver's card is done with this link's latest message
  int64_t clogged_until = 0;
  int64_t clog = 0;          // added to the latency until clogged_until
  Instant last_heartbeat{};  // its arrival, or that of a stand-in
  Instant held_until{};      // a fault in this direction delays all arrivals until then
  Instant down_until{};      // no connection before this
  // Messages in flight that were sent under an older value are lost.
  uint32_t generation = 0;
  uint32_t ended = 0;  // how often the sending end has closed its connection
  bool open = false;   // the sending end has a connection
  bool connecting = false;
  bool dialled = false;  // the sending end wants a connection; messages queue until then
  bool was_open = false;
  bool is_half_open = false;      // the sending end has not noticed yet that its connection is gone
  std::vector<uint32_t> waiting;  // slots of messages that wait for the connection, in order
  std::vector<uint32_t> held;     // slots of messages that wait for `held_until`, in order
};

class Network {
 public:
  Network(NetworkModel model, size_t nodes, uint64_t seed);
  Network(Network&&) = default;  // a copy would point into the original

  // Returns the time at which a message that departs at `at` reaches the peer's network card, or
  // nullopt if there is no connection. The arrival times on one link strictly increase.
  std::optional<Instant> depart(NodeId from, NodeId to, size_t body_bytes, Instant at);

  // Returns when a message that reached the card at `at` has been received completely. Call this in
  // order of arrival; the results for one link then keep that order.
  Instant admit(NodeId from, NodeId to, size_t body_bytes, Instant at);

  // Only the latency and jitter, which is all that opening or closing a connection takes.
  Duration delay(const Link& link, Instant at);
  // A random duration from [0, most].
  Duration up_to(Duration most);

  // Whether messages between the two pass an access link.
  bool are_apart(NodeId a, NodeId b) const { return access_of_[a.value] != access_of_[b.value]; }
  // Of both directions of NetworkModel::access[index].
  void set_bandwidth(size_t index, double bytes_per_second) {
    AccessLink& link = accesses_.at(index).link;
    link.up_bytes_per_second = link.down_bytes_per_second = bytes_per_second;
  }

  // How long the node's card has been busy sending, and receiving.
  Duration sending(NodeId node) const { return Duration{out_busy_[node.value]}; }
  Duration receiving(NodeId node) const { return Duration{in_busy_[node.value]}; }

  Link& link(NodeId from, NodeId to) { return links_[from.value * nodes_ + to.value]; }
  const NetworkModel& model() const { return model_; }
  size_t wire_bytes(size_t body_bytes) const { return body_bytes + model_.frame_bytes; }

 private:
  struct Access {
    AccessLink link;
    int64_t up_free = 0, down_free = 0;  // when each direction has passed all that it has got
  };

  NetworkModel model_;
  size_t nodes_;
  Random random_;
  std::vector<Link> links_;
  std::vector<Access> accesses_;
  std::vector<Access*> access_of_;  // by node; may be null
  std::vector<int64_t> out_free_;   // by node: when the card can begin to send
  std::vector<int64_t> in_free_;    // by node: when the card has received all that has arrived
  std::vector<int64_t> out_busy_, in_busy_;  // by node: nanoseconds in total
};

}  // namespace hemiola::sim
