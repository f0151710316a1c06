// One authenticated connection to a peer, with or without TLS. It never blocks, and only the holder
// of the loop lock may use it.
//
// Exact steps, probes and snapshots keep megabytes in flight, and a heartbeat behind them
// would make a healthy node look silent. Their messages are therefore *bulk*: they keep their order
// among themselves, but other messages overtake every bulk frame whose sending has not begun.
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

constexpr bool is_bulk(Kind kind) {
  return machine_of(kind) == StateMachineId::steps ||
         machine_of(kind) == StateMachineId::transfer || is_probe(kind);
}

// A message that has not been framed yet.
struct WaitingMessage {
  Kind kind;
  Generation generation;
  Bytes body;
  StreamHead stream;
  MessageTrace trace;
};

class Link {
 public:
  // `tls` is null for an unencrypted connection. The socket `fd` must outlive the link. Receiving a
  // frame whose body is longer than `max_frame_bytes` breaks the link.
  Link(int fd, NodeId self, NodeId peer, size_t max_frame_bytes, std::unique_ptr<TlsSession> tls);

  bool ready() const { return !tls_ || tls_->ready(); }
  const TlsSession* tls() const { return tls_.get(); }

  // Queues a message for flush().
  void add(Kind kind, Generation generation, const Bytes& body, StreamHead stream = {},
           MessageTrace trace = {});

  // Call this when a generation ends. Messages with borrowed bodies (core/message.h) are dropped,
  // or copied if their sending has begun.
  void return_borrowed_bodies();

  // Sends as much as the socket takes.
  void flush();
  // True if bytes wait until the socket takes more: call flush() on EPOLLOUT.
  bool blocked() const { return blocked_; }
  // Bytes that wait to be sent, without bulk messages, whose sender has its own flow control.
  size_t backlog() const { return queue_.bytes(); }

  // Receives about kTurnBytes at most, so that other links get their turn, and returns true if
  // there may be more. Set `to_the_end` after a hang-up, to continue past a short read.
  bool receive(bool to_the_end, const std::function<void(Envelope&&)>& sink);
  // Whether any part of a frame has been received since the last call.
  bool take_progress() { return std::exchange(has_progress_, false); }

  // Why the link cannot be used any more; empty while it works.
  const std::string& broken() const { return broken_; }
  bool closed_by_peer() const { return closed_by_peer_; }
  void fail(std::string why) {
    if (broken_.empty()) broken_ = std::move(why);
  }

  // Half-closes the connection. Call it when all bytes are sent.
  void end_sending();

 private:
  static constexpr size_t kTurnBytes = 4 << 20;
  // The most that the kernel holds unsent once the link has carried a bulk message. Bytes that are
  // in flight do not count, so this does not limit the TCP window.
  static constexpr int kUnsentBytes = 256 << 10;

  // The queue whose bytes must go to the socket next, or null if nothing waits.
  SendQueue* next_queue();
  bool receive_plain(bool to_the_end, const std::function<void(Envelope&&)>& sink);
  bool receive_tls(const std::function<void(Envelope&&)>& sink);
  void parse(size_t bytes, const std::function<void(Envelope&&)>& sink);
  void flush_plain();
  void flush_tls();
  bool flush_records();  // sends the TLS records that are already encrypted
  void fail_by_peer(std::string why);
  void fail_with_error(int error);

  int fd_;
  NodeId self_;
  BodyCheck check_;
  FrameParser parser_;
  SendQueue queue_;  // all messages but the bulk ones
  // Bulk messages that others may still overtake. Those of snapshots yield to the rest.
  std::deque<WaitingMessage> waiting_bulk_, waiting_snapshots_;
  SendQueue started_bulk_;      // bulk frames being sent; they precede all others
  bool limits_unsent_ = false;  // kUnsentBytes has been set on the socket
  bool has_progress_ = false;
  std::unique_ptr<TlsSession> tls_;
  bool blocked_ = false;
  bool closed_by_peer_ = false;
  std::string broken_;
};

}  // namespace hemiola::net
