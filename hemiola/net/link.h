// One authenticated connection to a peer, which sends and receives frames with or without TLS.
//
// Thread safety: only the holder of the node's loop lock may use it. It never blocks.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "hemiola/net/framing.h"
#include "hemiola/net/send_queue.h"
#include "hemiola/net/tls.h"

namespace hemiola::net {

class Link {
 public:
  // `tls`: null for a plain connection. The socket must outlive the link.
  Link(int fd, NodeId self, NodeId peer, size_t max_frame_bytes, std::unique_ptr<TlsSession> tls);

  // True if messages can be sent: any encryption is set up.
  bool ready() const { return !tls_ || tls_->ready(); }

  void add(Kind kind, Generation generation, const Bytes& body, StreamHead stream = {});

  // Sends as much as the socket takes.
  void flush();
  // True if bytes wait until the socket takes more: call flush() on EPOLLOUT.
  bool blocked() const { return blocked_; }
  size_t backlog() const { return queue_.bytes(); }

  // Receives up to about kTurnBytes and passes each message to `sink`. Returns true if there may be
  // more. Set `to_the_end` if the socket has reported a hang-up; a short read then does not stop
  // it.
  bool receive(bool to_the_end, const std::function<void(Envelope&&)>& sink);

  // Why the link cannot be used any more; empty while it works.
  const std::string& broken() const { return broken_; }
  // The link is broken because the other end closed or reset the connection.
  bool closed_by_peer() const { return closed_by_peer_; }
  void fail(std::string why) {
    if (broken_.empty()) broken_ = std::move(why);
  }

  // Call this when all bytes are sent: the peer then reads an end.
  void end_sending();

 private:
  static constexpr size_t kTurnBytes = 4 << 20;

  bool receive_plain(bool to_the_end, const std::function<void(Envelope&&)>& sink);
  bool receive_tls(const std::function<void(Envelope&&)>& sink);
  void parse(size_t bytes, const std::function<void(Envelope&&)>& sink);
  void flush_plain();
  void flush_tls();
  bool flush_records();
  void fail_by_peer(std::string why);
  void fail_with_error(int error);
  void fail_in_tls();

  int fd_;
  NodeId self_;
  FrameParser parser_;
  SendQueue queue_;
  std::unique_ptr<TlsSession> tls_;
  bool blocked_ = false;
  bool closed_by_peer_ = false;
  std::string broken_;
};

}  // namespace hemiola::net
