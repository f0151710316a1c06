#include "hemiola/net/link.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "hemiola/net/socket.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola::net {
namespace {

constexpr size_t kMaxIovecs = 64;
constexpr size_t kEncryptedBytes = 256 << 10;  // at once, so that they are sent from the cache
constexpr const char* kClosedByPeer = "it closed the connection";

}  // namespace

Link::Link(int fd, NodeId self, NodeId peer, size_t max_frame_bytes,
           std::unique_ptr<TlsSession> tls)
    : fd_(fd),
      self_(self),
      check_(tls ? BodyCheck::none : BodyCheck::checksum),
      parser_(peer, self, max_frame_bytes, check_),
      tls_(std::move(tls)) {}

void Link::add(Kind kind, Generation generation, const Bytes& body, StreamHead stream,
               MessageTrace trace) {
  if (!broken_.empty()) return;
  if (!is_bulk(kind)) {
    return queue_.add(encode_header(kind, self_, generation, body.span(), stream, trace, check_),
                      body);
  }
  if (!std::exchange(limits_unsent_, true)) limit_unsent_bytes(fd_, kUnsentBytes);
  (machine_of(kind) == StateMachineId::transfer ? waiting_snapshots_ : waiting_bulk_)
      .push_back({kind, generation, body, stream, trace});
}

void Link::return_borrowed_bodies() {
  std::erase_if(waiting_bulk_, [](const auto& message) { return borrows_body(message.kind); });
  started_bulk_.detach();
}

SendQueue* Link::next_queue() {
  if (!started_bulk_.empty()) return &started_bulk_;
  if (!queue_.empty()) return &queue_;
  auto& waiting = waiting_bulk_.empty() ? waiting_snapshots_ : waiting_bulk_;
  while (!waiting.empty() && started_bulk_.bytes() < SendQueue::kChunkBytes) {
    const auto& [kind, generation, body, stream, trace] = waiting.front();
    started_bulk_.add(encode_header(kind, self_, generation, body.span(), stream, trace, check_),
                      body);
    waiting.pop_front();
  }
  return started_bulk_.empty() ? nullptr : &started_bulk_;
}

void Link::flush() {
  if (!broken_.empty()) return;
  blocked_ = false;
  tls_ ? flush_tls() : flush_plain();
}

void Link::flush_plain() {
  std::array<iovec, kMaxIovecs> parts;
  while (SendQueue* queue = next_queue()) {
    msghdr message{};
    message.msg_iov = parts.data();
    message.msg_iovlen = queue->parts(parts);
    const ssize_t sent = ::sendmsg(fd_, &message, MSG_NOSIGNAL);
    if (sent >= 0) {
      queue->sent(static_cast<size_t>(sent));
    } else if (errno == EAGAIN) {
      blocked_ = true;
      return;
    } else if (errno != EINTR) {
      return fail_with_error(errno);
    }
  }
}

// Returns true if all encrypted bytes have been sent.
bool Link::flush_records() {
  while (!tls_->outgoing().empty()) {
    const auto part = tls_->outgoing();
    const ssize_t sent = ::send(fd_, part.data(), part.size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      tls_->sent(static_cast<size_t>(sent));
    } else if (errno == EAGAIN) {
      blocked_ = true;
      return false;
    } else if (errno != EINTR) {
      fail_with_error(errno);
      return false;
    }
  }
  return true;
}

void Link::flush_tls() {
  if (!tls_->ready()) {
    if (tls_->continue_handshake() == TlsSession::Status::broken) fail(tls_->error());
    flush_records();
    if (!tls_->ready()) return;
  }
  while (tls_->outgoing().size() < SendQueue::kChunkBytes || flush_records()) {
    SendQueue* queue = next_queue();
    if (!queue) return void(flush_records());
    iovec first{};
    queue->parts({&first, 1});
    const std::span plain(static_cast<const std::byte*>(first.iov_base),
                          std::min(first.iov_len, kEncryptedBytes));
    if (tls_->write(plain) == TlsSession::Status::broken) return fail(tls_->error());
    queue->sent(plain.size());
  }
}

bool Link::receive(bool to_the_end, const std::function<void(Envelope&&)>& sink) {
  if (!broken_.empty()) return false;
  return tls_ ? receive_tls(sink) : receive_plain(to_the_end, sink);
}

void Link::parse(size_t bytes, const std::function<void(Envelope&&)>& sink) {
  parser_.filled(bytes);
  has_progress_ = true;
  while (broken_.empty()) {
    auto envelope = parser_.next();
    if (!envelope) break;
    sink(std::move(*envelope));
  }
  if (!parser_.error().empty()) fail(parser_.error());
}

bool Link::receive_plain(bool to_the_end, const std::function<void(Envelope&&)>& sink) {
  for (size_t total = 0; broken_.empty();) {
    const auto space = parser_.space();
    const iovec parts[2] = {{space[0].data(), space[0].size()}, {space[1].data(), space[1].size()}};
    const size_t room = space[0].size() + space[1].size();
    const ssize_t got = ::readv(fd_, parts, space[1].empty() ? 1 : 2);
    if (got > 0) {
      parse(static_cast<size_t>(got), sink);
      // A short read means that the socket is empty. The poller reports a new event when more bytes
      // arrive or the peer closes the connection.
      if (static_cast<size_t>(got) < room && !to_the_end) return false;
      total += static_cast<size_t>(got);
      if (total >= kTurnBytes) return true;
    } else if (got == 0) {
      fail_by_peer(kClosedByPeer);
    } else if (errno == EAGAIN) {
      return false;
    } else if (errno != EINTR) {
      fail_with_error(errno);
    }
  }
  return false;
}

bool Link::receive_tls(const std::function<void(Envelope&&)>& sink) {
  for (size_t total = 0; broken_.empty();) {
    const auto room = tls_->incoming_space();
    const ssize_t got = ::recv(fd_, room.data(), room.size(), 0);
    const bool would_block = got < 0 && errno == EAGAIN;
    if (got == 0) return fail_by_peer(kClosedByPeer), false;
    if (got < 0 && !would_block && errno != EINTR) return fail_with_error(errno), false;
    tls_->received(got > 0 ? static_cast<size_t>(got) : 0);
    if (!tls_->ready()) {
      flush();
      if (!tls_->ready()) {
        if (would_block) return false;
        continue;
      }
    }
    for (auto status = TlsSession::Status::done; status == TlsSession::Status::done;) {
      const auto space = parser_.space();
      size_t decrypted = 0;
      status = tls_->read(space[0], decrypted);
      if (decrypted > 0) parse(decrypted, sink);
      if (status == TlsSession::Status::broken) fail(tls_->error());
      if (!broken_.empty()) return false;
      total += decrypted;
    }
    if (would_block) return false;
    if (total >= kTurnBytes) return true;
  }
  return false;
}

void Link::fail_by_peer(std::string why) {
  if (broken_.empty()) closed_by_peer_ = true;
  fail(std::move(why));
}

void Link::fail_with_error(int error) {
  if (error == ECONNRESET || error == EPIPE) return fail_by_peer("the connection was reset");
  fail("the connection failed: " + errno_text(error));
}

void Link::end_sending() { ::shutdown(fd_, SHUT_WR); }

}  // namespace hemiola::net
