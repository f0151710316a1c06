#include "hemiola/launch/remote_link.h"

#include <limits.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "hemiola/core/membership.h"

namespace hemiola {
namespace {

constexpr std::string_view kGreeting = "\x01hemiola link 1\n";
constexpr size_t kLinkFrameHeaderBytes = 1 + sizeof(uint32_t);
constexpr uint32_t kMaxPayloadBytes = 1 << 24;

bool is_ready(int fd, short events, int timeout_ms) {
  pollfd wanted{fd, events, 0};
  int ready = 0;
  do {
    ready = ::poll(&wanted, 1, timeout_ms);
  } while (ready < 0 && errno == EINTR);
  return ready > 0;
}

}  // namespace

void WriteQueue::write(std::string_view bytes) {
  bytes_ += bytes;
  write_while_ready(0);
}

void WriteQueue::drain() { write_while_ready(-1); }

// The descriptor may be shared with other processes, so it is not made non-blocking. A pipe that is
// ready takes PIPE_BUF bytes without blocking.
void WriteQueue::write_while_ready(int timeout_ms) {
  while (!bytes_.empty() && is_ready(fd_, POLLOUT, timeout_ms)) {
    const size_t size = std::min<size_t>(bytes_.size(), PIPE_BUF);
    ssize_t n = ::send(fd_, bytes_.data(), size, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (n < 0 && errno == ENOTSOCK) n = ::write(fd_, bytes_.data(), size);
    if (n < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    bytes_.erase(0, n < 0 ? bytes_.size() : static_cast<size_t>(n));
  }
}

LinkFrame membership_frame(const Membership& membership) {
  const Bytes bytes = encode_membership(membership);
  return {LinkFrame::Kind::membership, {reinterpret_cast<const char*>(bytes.data()), bytes.size()}};
}

LinkFrame proposal_frame(const Outbox::Proposal& proposal) {
  const std::string after(reinterpret_cast<const char*>(&proposal.after), sizeof proposal.after);
  return {LinkFrame::Kind::proposal, after + membership_frame(proposal.membership).payload};
}

std::optional<Membership> membership_of(const LinkFrame& frame) {
  if (frame.kind != LinkFrame::Kind::membership) return std::nullopt;
  return decode_membership(Bytes::copy_of(frame.payload));
}

std::optional<Outbox::Proposal> proposal_of(const LinkFrame& frame) {
  Generation after;
  if (frame.kind != LinkFrame::Kind::proposal || frame.payload.size() < sizeof after) {
    return std::nullopt;
  }
  std::memcpy(&after.value, frame.payload.data(), sizeof after);
  const auto membership = decode_membership(Bytes::copy_of(frame.payload.substr(sizeof after)));
  if (!membership) return std::nullopt;
  return Outbox::Proposal{after, *membership};
}

RemoteLink::RemoteLink(End end, int input, int output)
    : input_(input), outgoing_(output), awaits_greeting_(end == End::supervisor) {
  if (end == End::wrapper) outgoing_.write(kGreeting);
}

void RemoteLink::send(const LinkFrame& frame) {
  const auto size = static_cast<uint32_t>(frame.payload.size());
  std::string bytes(1, static_cast<char>(frame.kind));
  bytes.append(reinterpret_cast<const char*>(&size), sizeof size);
  outgoing_.write(bytes + frame.payload);
}

void RemoteLink::keep_alive(std::string_view heartbeat) {
  outgoing_.write();
  if (Clock::now() < next_heartbeat_ || outgoing_.full()) return;
  next_heartbeat_ = Clock::now() + kHeartbeatInterval;
  send({LinkFrame::Kind::heartbeat, std::string(heartbeat)});
}

bool RemoteLink::readable() const { return !closed_ && is_ready(input_, POLLIN, 0); }

// Unread bytes count as a sign of life, because this process may have been suspended or busy.
bool RemoteLink::silent() const {
  return !awaits_greeting_ && Clock::now() > last_received_ + kSilenceLimit && !readable();
}

std::vector<LinkFrame> RemoteLink::receive() {
  std::vector<LinkFrame> frames;
  if (!readable()) return frames;
  char bytes[16 << 10];
  const ssize_t n = ::read(input_, bytes, sizeof bytes);
  if (n < 0 && (errno == EINTR || errno == EAGAIN)) return frames;
  closed_ = n <= 0;
  if (n > 0) incoming_.append(bytes, static_cast<size_t>(n));
  last_received_ = Clock::now();
  if (awaits_greeting_) take_greeting(frames);
  if (!awaits_greeting_) take_frames(frames);
  return frames;
}

void RemoteLink::take_greeting(std::vector<LinkFrame>& frames) {
  const size_t at = incoming_.find(kGreeting);
  awaits_greeting_ = at == std::string::npos;
  size_t text_size = awaits_greeting_ ? incoming_.size() : at;
  if (awaits_greeting_ && !closed_) {
    // The greeting may have arrived in part.
    const size_t last = incoming_.rfind(kGreeting.front());
    if (last != std::string::npos && kGreeting.starts_with(incoming_.substr(last)))
      text_size = last;
  }
  if (text_size > 0) frames.push_back({LinkFrame::Kind::output, incoming_.substr(0, text_size)});
  incoming_.erase(0, text_size + (awaits_greeting_ ? 0 : kGreeting.size()));
}

void RemoteLink::take_frames(std::vector<LinkFrame>& frames) {
  while (incoming_.size() >= kLinkFrameHeaderBytes) {
    uint32_t size = 0;
    std::memcpy(&size, incoming_.data() + 1, sizeof size);
    closed_ = closed_ || size > kMaxPayloadBytes;
    if (incoming_.size() < kLinkFrameHeaderBytes + size) return;
    frames.push_back({static_cast<LinkFrame::Kind>(incoming_[0]),
                      incoming_.substr(kLinkFrameHeaderBytes, size)});
    incoming_.erase(0, kLinkFrameHeaderBytes + size);
  }
}

}  // namespace hemiola
