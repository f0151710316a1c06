// One authenticated connection to a peer, which sends and receives frames (messages with a header;
// see framing.h) with or without TLS.
//
// Synchronous training (hemiola/exact_steps.h) keeps megabytes of model data in flight, and a
// heartbeat that waited behind them would make a healthy node look silent. The messages of such
// training are therefore "bulk": they keep their order among themselves, but they reach the socket
// only when no other message waits. Any other message waits at most for the bulk frame whose
// sending has begun, and for the bytes in the kernel's send buffer.
//
// Thread safety: only the thread that is running the node's event loop (loop_lock.h) may use a
// Link. Its methods never block.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "hemiola/net/framing.h"
#include "hemiola/net/send_queue.h"
#include "hemiola/net/tls.h"

namespace hemiola::net {

// `kind` is the type of a message. The bulk ones are those that the component for synchronous
// training (StateMachineId::steps) handles.
constexpr bool is_bulk(Kind kind) { return machine_of(kind) == StateMachineId::steps; }

// A message that has not been framed yet.
struct WaitingMessage {
  Kind kind;
  Generation generation;  // the version number of the job's set of nodes at the time of sending
  Bytes body;
  StreamHead stream;   // its sequence number, and an acknowledgement for the other direction
  MessageTrace trace;  // for profiling: when it was sent, and which thread's request caused it
};

class Link {
 public:
  // `tls` is null for an unencrypted connection. The socket `fd` must outlive the link. Receiving a
  // frame whose body is longer than `max_frame_bytes` breaks the link.
  Link(int fd, NodeId self, NodeId peer, size_t max_frame_bytes, std::unique_ptr<TlsSession> tls);

  // True if messages can be sent, which with TLS requires that the handshake is complete.
  bool ready() const { return !tls_ || tls_->ready(); }

  // Queues a message for flush(). The arguments other than `body` are fields of the frame's header.
  void add(Kind kind, Generation generation, const Bytes& body, StreamHead stream = {},
           MessageTrace trace = {});

  // Sends as much as the socket takes.
  void flush();
  // True if bytes wait until the socket takes more: call flush() on EPOLLOUT.
  bool blocked() const { return blocked_; }
  // Bytes that wait to be sent, without bulk messages, whose sender has its own flow control.
  size_t backlog() const { return queue_.bytes(); }

  // Receives at most about kTurnBytes, so that other links get their turn, and passes each message
  // with its header fields (an Envelope) to `sink`. Returns true if there may be more. Set
  // `to_the_end` if the socket has reported a hang-up. The function then keeps reading even after a
  // read that has returned fewer bytes than it asked for.
  bool receive(bool to_the_end, const std::function<void(Envelope&&)>& sink);
  // Whether a bulk frame, or a part of one, has been received since the last call.
  bool take_bulk_progress() { return std::exchange(bulk_progress_, false); }

  // Why the link cannot be used any more; empty while it works.
  const std::string& broken() const { return broken_; }
  // The link is broken because the other end closed or reset the connection.
  bool closed_by_peer() const { return closed_by_peer_; }
  // Marks the link as broken. Only the first reason is kept.
  void fail(std::string why) {
    if (broken_.empty()) broken_ = std::move(why);
  }

  // Closes the sending direction, so that the peer reads the end of the stream. Call this when all
  // bytes are sent.
  void end_sending();

 private:
  static constexpr size_t kTurnBytes = 4 << 20;  // receive() stops after about this much
  // The most that the kernel holds unsent once the link has carried a bulk message. Bytes that are
  // in flight do not count, so this does not limit the TCP window.
  static constexpr int kUnsentBytes = 256 << 10;

  // The queue whose bytes must go to the socket next, or null if nothing waits.
  SendQueue* next_queue();
  bool receive_plain(bool to_the_end, const std::function<void(Envelope&&)>& sink);
  bool receive_tls(const std::function<void(Envelope&&)>& sink);
  // Tells parser_ that `bytes` new bytes are in its buffer, and passes complete messages to `sink`.
  void parse(size_t bytes, const std::function<void(Envelope&&)>& sink);
  void flush_plain();
  void flush_tls();
  bool flush_records();  // sends the TLS records that are already encrypted
  void fail_by_peer(std::string why);
  void fail_with_error(int error);
  void fail_in_tls();

  int fd_;
  NodeId self_;
  FrameParser parser_;
  SendQueue queue_;                          // all messages but the bulk ones
  std::deque<WaitingMessage> waiting_bulk_;  // bulk messages that others may still overtake
  SendQueue started_bulk_;                   // bulk frames being sent; they precede all others
  bool limits_unsent_ = false;               // kUnsentBytes has been set on the socket
  bool bulk_progress_ = false;
  std::unique_ptr<TlsSession> tls_;
  bool blocked_ = false;
  bool closed_by_peer_ = false;
  std::string broken_;
};

}  // namespace hemiola::net
