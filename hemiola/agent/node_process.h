// The process of a node, as its agent sees it.
//
// It runs in a process group of its own, so that signals reach the children of a script and these
// end with it, and so that Ctrl-C on one machine does not stop the whole job. Only the built-in
// nodes of a local job stay in the launcher's group, where Ctrl-Z reaches them.
//
// If a descendant has taken the node's place, it is watched and killed too, wherever it is. The
// node ends when both have ended, so a signal that ends a wrapper does not interrupt a checkpoint.
#pragma once

#include <poll.h>
#include <sys/types.h>
#include <unistd.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/control/process_state.h"
#include "hemiola/control/startup_message.h"
#include "hemiola/control/work_notes.h"
#include "hemiola/net/socket.h"

namespace hemiola {

struct NodeCommand {
  std::vector<std::string> words;  // the executable and its arguments
  Environment variables;           // besides those of the agent
  int output = STDOUT_FILENO, errors = STDERR_FILENO;
  std::function<void()> prepare = [] {};  // is called in the new process, and may throw Error
};

class NodeProcess {
 public:
  // Each request is sent as one byte (net/leave_requests.h).
  enum class Request : char { leave = 'l', leave_now = 'p', end_job = 'e', launcher_lost = 'c' };

  // Starts the process, which is killed if the calling process ends. Throws Error.
  // REQUIRES: this process has no other thread.
  NodeProcess(const StartupMessage& startup, const NodeCommand& command);
  ~NodeProcess() { kill(); }

  // Adds the descriptors that are readable when update() has something to do.
  void watch(std::vector<pollfd>& fds) const;
  // Reads its reports, and notices its end. Does not block.
  void update();
  ProcessState state() const;

  void request(Request request);
  // Asks the node to end the job. A user program that is not in the job reads no requests, so it is
  // also sent `signal`.
  void interrupt(int signal);
  // A descendant that has no place in the job wants to train. Returns false if it may, because the
  // job has only one node or this process has joined it. Otherwise an end without joining is a
  // failure.
  bool refuses_descendant();
  // Passes the two descriptors of the node's place over a socket, to the first process that asks.
  void give_place(int asker);
  // Kills the process and waits for it.
  void kill();

 private:
  [[noreturn]] void exec_in_child(int control, pid_t parent, const StartupMessage& startup,
                                  const NodeCommand& command) const;
  bool is_suspended() const;
  void read_reports();
  void record_end(int wait_status);

  ProcessState state_;  // except for `suspended`, and what reports_ has
  net::Fd control_;     // carries the start-up message and requests out, and reports in
  net::Fd place_;       // its other end, until a process has asked for it or has joined
  net::Fd pidfd_;
  pid_t descendant_ = 0;      // that has taken the place
  net::Fd descendant_pidfd_;  // until it has ended
  NodeReports reports_;
  WorkNotes notes_;
  const bool has_own_group_, may_have_peers_;
  bool has_refused_descendant_ = false;
  bool may_report_ = false;  // the other end of the control connection is open
};

// Replaces this process. Returns only if the program cannot be started.
void exec_words(std::vector<std::string> words);

}  // namespace hemiola
