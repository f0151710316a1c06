// Ordered streams of messages between this node and each other one. Every message is accepted
// exactly once and in order, even when the link breaks: it is kept until the peer acknowledges it,
// and sent again over a new link.
//
// Messages of a pair of nodes are numbered from 1, and from 0 again after 32 bits. Each message
// also acknowledges the other direction ("I had your messages up to `acked` when I wrote this").
// Receivers rely on it: it tells which of their updates the rows in the message include.
//
// A machine uses one of two ways. With send() and accept() the StreamHead begins each body. With
// send_all() and admit() it travels beside the body, so one body can go to many nodes, and the code
// between these two calls sees links that never lose or repeat.
#pragma once

#include <deque>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/core/wire.h"

namespace hemiola {

class Streams {
 public:
  struct Sent {
    uint32_t number = 0;
    Kind kind{};
    Bytes body;
    StreamHead beside{};  // by send_all()
  };

  // Starts as if `before` messages had been sent and received on each pair.
  explicit Streams(uint32_t nodes, uint32_t before = 0, Kind acked = Kind::acked)
      : acked_(acked), peers_(nodes, Peer{before, before, before, before, 0, {}, 0}) {}

  // `writer` must begin with an empty StreamHead. Returns the message's number.
  uint32_t send(NodeId to, Kind kind, Writer&& writer, Outbox& out);

  // True: this is the next message; act on it. False: a repeat, a message after a gap, or an
  // acknowledgement.
  bool accept(const Envelope& envelope);

  // Called before a machine handles an event. False: it must not, for the reasons of accept(). When
  // a link works again, this calls link_again().
  bool admit(const Event& event, Outbox& out);
  // Called afterwards: numbers and keeps out.sends from `first` on, but not those to `self`.
  void send_all(NodeId self, size_t first, Outbox& out);

  // Sends an acknowledgement if `now`, or if much is unacknowledged.
  void acknowledge(NodeId to, bool now, Outbox& out);

  // Our messages that the peer did not have when it sent its last one; oldest first.
  std::deque<Sent>& unacked(NodeId to) { return peers_[to.value].unacked; }
  size_t unacked_bytes(NodeId to) const { return peers_[to.value].unacked_bytes; }
  bool has(NodeId peer, uint32_t number) const {
    return !is_after(number, peers_[peer.value].acked);
  }

  void link_again(NodeId peer, Outbox& out);

 private:
  static constexpr uint32_t kUntold = 16;
  static constexpr size_t kUntoldBytes = size_t{256} << 10;

  struct Peer {
    uint32_t sent = 0;      // our last message
    uint32_t acked = 0;     // the last of ours that the peer has acknowledged
    uint32_t received = 0;  // the last of the peer's that we have
    uint32_t told = 0;      // the last of the peer's that we have acknowledged
    size_t untold_bytes = 0;
    std::deque<Sent> unacked;
    size_t unacked_bytes = 0;
  };

  static bool is_after(uint32_t number, uint32_t other) {
    return static_cast<int32_t>(number - other) > 0;
  }
  static StreamHead next_head(Peer& peer);
  bool accept(const Envelope& envelope, StreamHead head);
  static void drop_acked(Peer& peer, uint32_t through);

  Kind acked_;  // the kind of a bare acknowledgement
  std::vector<Peer> peers_;
};

}  // namespace hemiola
