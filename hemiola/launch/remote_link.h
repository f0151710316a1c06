// The link between the supervisor and a *wrapper*, which ssh starts on another host to run a node:
//
//   supervisor -- ssh -- wrapper -- Unix socket -- node
//
// It also carries the membership and proposals, because the hosts may be unable to connect to the
// supervisor's machine. After the start-up message, both directions carry frames: a byte for the
// kind, the payload's size in four bytes, and the payload. A login script may print text first, so
// the wrapper begins with a fixed greeting, and whatever precedes that counts as the node's output.
//
// Both ends send heartbeats, because ssh may take many minutes to notice that a machine is gone.
// While the node runs, neither end blocks on the other.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "hemiola/core/state_machine.h"

namespace hemiola {

// Buffers bytes until they can be written without blocking. It drops them if the reader is gone.
class WriteQueue {
 public:
  explicit WriteQueue(int fd) : fd_(fd) {}

  void write(std::string_view bytes = {});
  // Blocks until everything is written.
  void drain();

  // A descriptor to poll for POLLOUT, or -1 if nothing waits.
  int waiting_fd() const { return bytes_.empty() ? -1 : fd_; }
  // While it is full, the caller should stop reading from whoever produces the bytes.
  bool full() const { return bytes_.size() >= kCapacity; }
  static constexpr size_t kCapacity = 64 << 10;

 private:
  void write_while_ready(int timeout_ms);

  const int fd_;
  std::string bytes_;
};

struct LinkFrame {
  enum class Kind : char {
    // In both directions. The wrapper's has a payload only while the node is suspended.
    heartbeat = 'h',
    request = 'r',     // to the wrapper: asks the node to leave the job, or to end the job
    membership = 'm',  // to the wrapper: the current membership; also answers a proposal
    proposal = 'p',    // to the supervisor
    output = 'o',      // to the supervisor: what the node has written to its standard output
    // To the supervisor: the node's log of events, in whole lines (remote_events.h).
    events = 'e',
    reports = 'k',  // to the supervisor: the node's messages (node_outcome.h)
  };
  Kind kind{};
  std::string payload;
};

LinkFrame membership_frame(const Membership& membership);
LinkFrame proposal_frame(const Outbox::Proposal& proposal);
// These return nothing for a frame of another kind or with a malformed payload.
std::optional<Membership> membership_of(const LinkFrame& frame);
std::optional<Outbox::Proposal> proposal_of(const LinkFrame& frame);

// One end of the link. It does not own the descriptors.
class RemoteLink {
 public:
  using Clock = std::chrono::steady_clock;
  enum class End : uint8_t { supervisor, wrapper };

  static constexpr auto kHeartbeatInterval = std::chrono::milliseconds(500);
  static constexpr auto kSilenceLimit = std::chrono::seconds(10);

  RemoteLink(End end, int input, int output);

  void send(const LinkFrame& frame);
  // Sends queued bytes, and a heartbeat with this payload if one is due. Call it at least once per
  // kHeartbeatInterval.
  void keep_alive(std::string_view heartbeat = {});
  WriteQueue& outgoing() { return outgoing_; }

  // Reads once, and returns the frames that are now complete. Does not block.
  std::vector<LinkFrame> receive();
  bool readable() const;  // not closed(), and the input can be read without blocking
  // The other end has closed the link, or has sent malformed data.
  bool closed() const { return closed_; }
  // Nothing has come from the other end for kSilenceLimit. At the supervisor's end this is false
  // until the wrapper's greeting has arrived.
  bool silent() const;

 private:
  void take_greeting(std::vector<LinkFrame>& frames);
  void take_frames(std::vector<LinkFrame>& frames);

  const int input_;
  WriteQueue outgoing_;
  std::string incoming_;
  bool awaits_greeting_;
  bool closed_ = false;
  Clock::time_point last_received_ = Clock::now(), next_heartbeat_;
};

}  // namespace hemiola
