// Delivers frames of any size to each peer, once and in order.
//
// A frame that exceeds the largest message, such as one with a large partition, travels in
// *chunks*. The receiver gets it only when it is complete, so a failure between two chunks is the
// same as a failure before the frame. Few chunks are in flight, so that heartbeats get through.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "hemiola/core/streams.h"

namespace hemiola::table {

inline constexpr int kFrameSizeBits = 40;  // of the size of a frame or a section

class FrameStreams {
 public:
  // REQUIRES: `max_message_bytes` leaves room for data after the 16 bytes that begin a chunk.
  FrameStreams(uint32_t nodes, size_t max_message_bytes)
      : max_message_bytes_(max_message_bytes), streams_(nodes) {}

  // The frame must begin with an empty StreamHead.
  void send(NodeId to, Writer&& frame, Outbox& out);
  // Returns the frame that this message completes, which is empty if there is none, or nullopt if
  // the message is malformed.
  std::optional<Bytes> receive(const Envelope& envelope);
  // Sends the chunks and acknowledgements that are due after send() or receive() for this peer.
  void flush(NodeId peer, Outbox& out);

  void link_restored(NodeId peer, Outbox& out) { streams_.resend_unacked(peer, out); }
  size_t unacknowledged_bytes(NodeId peer) const;  // including those that are not sent yet

 private:
  // A large frame, and all that must not overtake it.
  struct Queue {
    std::deque<Bytes> frames;  // of the first, only what has not been sent
    size_t bytes = 0;
  };
  struct PartialFrame {
    MutableBytes bytes;
    size_t missing = 0;
  };

  bool may_send_chunk(NodeId to);
  void send_chunk(NodeId to, Queue& queue, Outbox& out);
  std::optional<Bytes> receive_chunk(NodeId from, Reader chunk);

  const size_t max_message_bytes_;
  Streams streams_;
  std::map<NodeId, Queue> queues_;  // none is empty
  std::map<NodeId, PartialFrame> partial_frames_;
  std::optional<NodeId> awaits_ack_;  // the sender of a chunk that has just arrived
};

}  // namespace hemiola::table
