// A node's end of the control connection to the supervisor, the process that has started the node
// and watches it.
//
// The supervisor passes the connection's file descriptor in the environment variable
// HEMIOLA_CONTROL_FD, so the node may be the process that the supervisor has started or, if that is
// a shell script, a process that the script starts. In typical use, net::LeaveRequests listens on
// the connection while the node runs, for the supervisor's requests that this node leave the job,
// or that the whole job end:
//
//   if (SupervisorLink* link = SupervisorLink::of_this_process()) {
//     net::LeaveRequests requests(net::LeaveRequests::StartedBy::launcher, link->fd());
//     link->report(run_the_node(link->startup_message(), requests));
//   }
//
// `StartedBy::launcher` says that a supervisor has started the process. Such a process takes part
// in one job. It receives one *start-up message*, which has the job's settings, and the supervisor
// ignores every report after that of the node's outcome.
#pragma once

#include <exception>
#include <utility>

#include "hemiola/core/state_machine.h"
#include "hemiola/launch/startup_message.h"

namespace hemiola {

class SupervisorLink {
 public:
  // Returns nullptr if no supervisor has started this process. Throws Error if the start-up message
  // cannot be read, for example because an earlier command in the same script has consumed it. It
  // also throws on a second call, because a process takes part in only one job.
  //
  // The call tells the supervisor that this process joins the job. From then until the node reports
  // its outcome, the supervisor sends requests on fd() instead of forwarding signals such as SIGINT
  // to the process, and it treats an exit as a failure, even with code 0. To read the settings
  // without this effect, use launcher_settings() in hemiola/launch.h.
  static SupervisorLink* of_this_process();

  SupervisorLink(int fd, StartupMessage startup) : fd_(fd), startup_(std::move(startup)) {}

  const StartupMessage& startup_message() const { return startup_; }
  // The connection's descriptor, for net::LeaveRequests. It stays open until the process ends.
  int fd() const { return fd_; }

  // Reports how the job has ended for this node. Call it when the job's outputs, such as the model,
  // are on disk, because the supervisor treats a report of success as proof that they have been
  // saved. The supervisor prints the reason of a failure.
  void report(const JobOver& over);
  // Reports an error that has kept the node from joining the job, or from completing it.
  void report(const std::exception& error);
  // Reports a checkpoint that this node has completed, with the path, epoch and hash that a restart
  // from it needs. This is not an outcome, and may be called often and in any thread.
  void report(const ResumeFlags& checkpoint);

 private:
  bool has_joined_ = false;  // of_this_process() has returned this object
  const int fd_;
  const StartupMessage startup_;
};

}  // namespace hemiola
