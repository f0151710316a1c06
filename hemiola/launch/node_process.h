// The process of a node, as the supervisor sees it: a child on this machine, or an ssh client that
// stands for a process on another host.
//
// A user program runs in a process group of its own, so that signals reach the children of a script
// and these end with it. A built-in node stays in the supervisor's group, where Ctrl-Z reaches it.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/launch/process_state.h"
#include "hemiola/launch/remote_link.h"
#include "hemiola/launch/startup_message.h"
#include "hemiola/launch/work_notes.h"
#include "hemiola/net/socket.h"

namespace hemiola {

struct NodeCommand {
  std::vector<std::string> words;  // the executable and its arguments
  int output = -1;      // the descriptor for its standard output; -1: that of this process
  std::string host;     // empty: this machine, and the remaining fields are unused
  std::string ssh;      // the ssh command with its options
  std::string program;  // the `hemiola` executable on that host
  std::string folder;   // the working directory on that host
};

class NodeProcess {
 public:
  // Each request is sent as one byte (net/leave_requests.h).
  enum class Request : char { leave = 'l', end_job = 'e' };

  // Starts the process, which is killed if the calling process ends. Throws Error.
  // REQUIRES: this process has no other thread.
  NodeProcess(const StartupMessage& startup, const NodeCommand& command);
  ~NodeProcess() { kill(); }

  // As of the last read_reports() and reap().
  ProcessState state() const;
  uint32_t node() const { return state_.node; }
  const std::string& host() const { return state_.host; }
  // Whether it is suspended, or its wrapper has been silent for RemoteLink::kSilenceLimit.
  bool stopped() const;

  // Descriptors to poll, or -1: readable when the process has ended, and when it reports something.
  int exit_fd() const { return pidfd_.get(); }
  int report_fd() const { return may_report_ && !has_output_backlog() ? control_.get() : -1; }
  // These do not block. reap() returns true once, when the process has ended.
  void read_reports();
  bool reap();

  void request(Request request);
  void send_signal(int signal);
  // Asks the node to end the job. A user program that is not in the job reads no requests, so it is
  // also sent `signal`.
  void interrupt(int signal);
  // Kills the process and waits for it.
  void kill();

  // What read_reports() has collected since the last call.
  std::optional<ResumeFlags> take_checkpoint() { return reports_.take_checkpoint(); }
  std::string take_report_bytes() { return std::exchange(report_bytes_, {}); }

  // These do nothing unless the process runs on another host (remote_link.h). Reading pauses while
  // WriteQueue::kCapacity bytes wait for take_output().
  std::string take_output() { return std::exchange(output_, {}); }
  std::string take_events() { return std::exchange(events_, {}); }
  std::vector<Outbox::Proposal> take_proposals() { return std::exchange(proposals_, {}); }
  void send_membership(const Membership& membership);
  void keep_link_alive();

 private:
  [[noreturn]] void exec_in_child(int control, pid_t parent, const StartupMessage& startup,
                                  const NodeCommand& command) const;
  bool is_remote() const { return !state_.host.empty(); }
  bool has_own_group() const { return state_.user_program && !is_remote(); }
  bool has_output_backlog() const {
    return state_.running && output_.size() >= WriteQueue::kCapacity;
  }
  void read_link();
  void add_reports(std::string_view bytes);
  void record_end(int wait_status);

  ProcessState state_;  // except for `report` and `suspended`
  net::Fd control_;     // carries the start-up message and requests out, and reports in
  net::Fd pidfd_;
  NodeReports reports_;
  std::optional<WorkNotes> notes_;  // of a process on this machine
  std::optional<RemoteLink> link_;  // on control_, while a remote process runs
  std::string report_bytes_, output_, events_;
  std::vector<Outbox::Proposal> proposals_;
  bool stopped_remotely_ = false;  // according to the wrapper's last heartbeat
  bool may_report_ = false;        // the other end of the control connection is open
};

// Sends all bytes on a control connection (the socket between the supervisor and a node), unless
// its other end is closed.
void send_on_control(int fd, const void* data, size_t size);

// Blocks SIGINT, SIGTERM, SIGHUP and SIGUSR1 and returns a signalfd for them, so that a process
// that has children can handle these signals in its poll loop. Throws Error.
net::Fd intercept_stop_signals();

}  // namespace hemiola
