// Delivers messages to each peer exactly once and in order, across broken connections. The sender
// keeps each message until it is acknowledged, and resends it over a new connection.
//
// Messages are numbered from 1 and wrap around after 32 bits. Each also says "when I wrote this, I
// had your messages up to `acked`".
//
// A state machine uses one of two interfaces:
// - With send() and accept(), the StreamHead is at the start of the body.
// - With admit() and send_all(), it is in the Envelope, so one body can go to many nodes.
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
    // The StreamHead, if it travels in the envelope and not in the body. Used only by send_all().
    StreamHead envelope_head{};
  };

  // Starts as if `before` messages had been exchanged with each peer in each direction. `acked` is
  // the kind of a bare acknowledgement.
  explicit Streams(uint32_t nodes, uint32_t before = 0, Kind acked = Kind::acked)
      : acked_(acked), peers_(nodes, Peer{before, before, before, before, 0, {}, 0}) {}

  // Sends the body in `writer`, which must begin with an empty StreamHead for this method to fill
  // in. Returns the message's number.
  uint32_t send(NodeId to, Kind kind, Writer&& writer, Outbox& out);

  // Returns true if this is the next message in sequence from its sender, which the caller must
  // then handle. Returns false for a duplicate, a message after a gap, or a bare acknowledgement.
  bool accept(const Envelope& envelope);

  // Call this before the state machine handles an event. If it returns false, for the same reasons
  // as accept(), the event must be ignored. If the event reports a restored connection, this calls
  // resend_unacked().
  bool admit(const Event& event, Outbox& out);
  // Call this after the event. It numbers and keeps the messages that the state machine has
  // appended to out.sends, from index `first` on. It skips messages to this node (`self`).
  void send_all(NodeId self, size_t first, Outbox& out);

  // Sends a bare acknowledgement if we have not yet acknowledged all of the peer's messages, and
  // either `now` is set or kMessagesPerAck messages or kBytesPerAck bytes have accumulated.
  void acknowledge(NodeId to, bool now, Outbox& out);

  // Oldest first.
  std::deque<Sent>& unacked(NodeId to) { return peers_[to.value].unacked; }
  size_t unacked_bytes(NodeId to) const { return peers_[to.value].unacked_bytes; }
  // Whether the peer has acknowledged our message with this number.
  bool has(NodeId peer, uint32_t number) const {
    return !is_after(number, peers_[peer.value].acked);
  }

  // Call this when the link to the peer has been restored.
  void resend_unacked(NodeId peer, Outbox& out);

 private:
  static constexpr uint32_t kMessagesPerAck = 16;
  static constexpr size_t kBytesPerAck = size_t{256} << 10;

  // The first four fields are message numbers.
  struct Peer {
    uint32_t sent = 0;           // our last message
    uint32_t acked = 0;          // the last of ours that the peer has acknowledged
    uint32_t received = 0;       // the last of the peer's that we have
    uint32_t last_ack_sent = 0;  // the last of the peer's that we have acknowledged
    size_t bytes_since_ack = 0;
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
