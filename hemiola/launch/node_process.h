// A node's process as the supervisor sees it: a local child, or the ssh client of a remote one.
//
// A reported outcome (node_outcome.h) decides how the node has ended, except that a non-zero exit
// after a report of success is a failure. Without an outcome, a user program has succeeded only if
// it exits with 0 and has never joined the job.
//
// A user program runs in a process group of its own, so that signals reach the children of a script
// and these end with it. A built-in node stays in the supervisor's group, where Ctrl-Z reaches it.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/launch/node_outcome.h"
#include "hemiola/launch/remote_link.h"
#include "hemiola/launch/startup_message.h"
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
  using Clock = std::chrono::steady_clock;
  // Each request is sent as one byte (net/leave_requests.h).
  enum class Request : char { leave = 'l', end_job = 'e' };

  // Starts the process, which is killed if the calling process ends. Throws Error.
  // REQUIRES: this process has no other thread.
  NodeProcess(const StartupMessage& startup, const NodeCommand& command);

  uint32_t node() const { return node_; }
  // Distinguishes successive processes of the same node.
  uint64_t instance() const { return instance_; }
  bool joined_later() const { return joined_later_; }  // it was started after the job's first nodes
  pid_t pid() const { return pid_; }
  const std::string& host() const { return host_; }
  bool remote() const { return remote_; }
  Clock::time_point start_time() const { return start_time_; }
  Clock::time_point end_time() const { return end_time_; }
  bool running() const { return running_; }
  // Whether the process is suspended by SIGSTOP or a similar signal. A remote process also counts
  // as stopped if its wrapper has sent nothing for RemoteLink::kSilenceLimit.
  bool stopped() const;

  // Descriptors to poll, or -1: readable when the process has ended, and when it reports something.
  int exit_fd() const { return running_ ? pidfd_.get() : -1; }
  int report_fd() const { return may_report_ && !has_output_backlog() ? control_.get() : -1; }
  // Does not block.
  void read_reports();
  // Returns true once, when the process has ended. Does not block.
  bool reap();

  // These are as of the last read_reports(). Over ssh only the outcome is known, and only after the
  // process has ended.
  bool joined() const { return !user_program_ || reports_.joined(); }
  bool finishing() const { return reports_.finishing(); }
  const std::optional<NodeOutcome>& outcome() const { return reports_.outcome(); }
  bool reported(ErrorCode code) const { return outcome() && error_code() == code; }

  void request(Request request);
  void send_signal(int signal);
  // Asks the node to end the job. A user program that has not joined the job yet, or has already
  // reported its outcome, does not read requests, so it is also sent `signal`.
  void interrupt(int signal);
  // True if interrupt() has sent a signal, or if the wrapper on a remote host may have sent one.
  bool got_signal() const { return got_signal_; }
  // The newest checkpoint that the node has reported since the last call.
  std::optional<ResumeFlags> take_checkpoint() { return reports_.take_checkpoint(); }
  // Kills the process and waits for it.
  void kill();

  // These do nothing unless the process is remote (remote_link.h). The first three return what
  // read_reports() has collected. Reading pauses while 64 KiB or more wait for take_output().
  std::string take_output() { return std::exchange(output_, {}); }
  std::string take_events() { return std::exchange(events_, {}); }
  std::vector<Outbox::Proposal> take_proposals() { return std::exchange(proposals_, {}); }
  void send_membership(const Membership& membership);
  void keep_link_alive();

  void ignore_failure() { failure_ignored_ = true; }
  bool failure_ignored() const { return failure_ignored_; }

  // ---- REQUIRES for all below: the process has ended.

  bool killed_by_supervisor() const { return killed_by_supervisor_; }
  // By a signal (for a user's program, only SIGKILL or SIGTERM before it has reported an outcome),
  // or because ssh has lost its connection.
  bool killed() const;
  int exit_code() const;  // as a shell shows it: 128 plus the number for a signal
  // How the node has ended, as one of the exit codes in core/exit_status.h; -1 if it was killed.
  int status() const;
  // For a remote process this is more exact than the code in outcome().
  ErrorCode error_code() const;
  bool ended_as(int wanted) const { return status() == wanted; }
  bool ended_gracefully() const;  // the job is done or was ended early, or this node has left
  bool exit_status_decides() const;
  // True for a user program that has exited with 0 and has never joined the job.
  bool succeeded_without_job() const;

  std::string end_message() const;  // a message that names the node
  std::string end_summary() const;  // a few words, for a list of how all processes ended

 private:
  [[noreturn]] void exec_in_child(int control, pid_t parent, const StartupMessage& startup,
                                  const NodeCommand& command) const;
  bool has_own_group() const { return user_program_ && !remote_; }
  bool has_output_backlog() const { return running_ && output_.size() >= WriteQueue::kCapacity; }
  void read_link();
  void record_end();

  const uint32_t node_;
  const uint64_t instance_;
  const bool joined_later_, user_program_, remote_;
  const std::string host_;
  pid_t pid_ = -1;
  net::Fd control_;  // carries the start-up message and requests out, and reports in
  net::Fd pidfd_;
  NodeReports reports_;
  std::optional<RemoteLink> link_;  // on control_, while a remote process runs
  std::string output_, events_;
  std::optional<ErrorCode> relayed_code_;  // the error code that the remote wrapper has forwarded
  std::vector<Outbox::Proposal> proposals_;
  bool stopped_remotely_ = false;  // according to the wrapper's last heartbeat
  int wait_status_ = 0;
  bool running_ = false;
  bool may_report_ = false;  // the other end of the control connection is open
  bool got_signal_ = false;
  bool killed_by_supervisor_ = false;
  bool failure_ignored_ = false;
  Clock::time_point start_time_, end_time_;
};

// All processes that a supervisor has started, in that order, including those that have ended.
using NodeProcesses = std::vector<std::unique_ptr<NodeProcess>>;

// Sends all bytes on a control connection (the socket between the supervisor and a node), unless
// its other end is closed.
void send_on_control(int fd, const void* data, size_t size);

// Blocks SIGINT, SIGTERM, SIGHUP and SIGUSR1 and returns a signalfd for them, so that a process
// that has children can handle these signals in its poll loop. Throws Error.
net::Fd intercept_stop_signals();

}  // namespace hemiola
