// The link between the supervisor, which starts and restarts the nodes (processes) of a training
// job, and the *wrapper* of a node on another host. The wrapper is the process that ssh starts
// there, and it starts the node.
//
// When a job runs on several hosts, the supervisor stores its membership (the list of nodes) and
// accepts or rejects changes to it, so that the job survives the loss of any node. The hosts may
// not be able to connect to the supervisor's machine, which can be a laptop behind a firewall. A
// node's proposals to change the membership, as after a failure, therefore travel over the ssh
// connection that has started the node, which is also authenticated and encrypted already:
//
//   supervisor -- ssh -- wrapper -- Unix socket -- node
//
// ssh offers one stream in each direction. The supervisor first sends the node's *start-up message*
// with the job's settings (startup_message.h). After that, both streams carry frames: a byte for
// the kind, the payload's size in four bytes, and the payload. Two kinds carry the node's standard
// output and its *events*, which are lines of JSON that report the progress of the job. A login
// script may print text before the wrapper starts, so the wrapper begins with a fixed text, the
// *greeting*, and whatever precedes that is treated as the node's standard output.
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

// Buffers bytes until they can be written to a file descriptor without blocking. They are dropped
// if the descriptor's reader is gone.
class WriteQueue {
 public:
  explicit WriteQueue(int fd) : fd_(fd) {}

  // Writes as much as possible without blocking, and keeps the rest.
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
    // In both directions. The wrapper's heartbeat has a payload only while the node's process is
    // suspended, as by SIGSTOP.
    heartbeat = 'h',
    request = 'r',     // to the wrapper: asks the node to leave the job, or to end the job
    membership = 'm',  // to the wrapper: the current membership; also answers a proposal
    proposal = 'p',    // to the supervisor: the membership that the node proposes
    output = 'o',      // to the supervisor: what the node has written to its standard output
    // To the supervisor: the node's log of events, in whole lines (remote_events.h).
    events = 'e',
    checkpoint = 'k',  // to the supervisor: the node's report of a checkpoint (node_outcome.h)
    error_code = 'c',  // to the supervisor: one byte, the ErrorCode with which the node ended
  };
  Kind kind{};
  std::string payload;
};

// These encode a membership, and a node's proposal to change it. (An Outbox collects the actions
// that a node's state machines have decided on, and such a proposal is one kind of action.)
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

  // `input` and `output` are the file descriptors from which this end reads and to which it writes.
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
