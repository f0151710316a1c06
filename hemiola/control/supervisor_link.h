// A node's end of the control connection to its agent, which acts for the supervisor. The
// descriptor is passed in HEMIOLA_CONTROL_FD, so the node may also be a child of a script.
#pragma once

#include <exception>
#include <utility>
#include <vector>

#include "hemiola/control/startup_message.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// Sends all bytes on a blocking socket, unless its other end is closed.
void send_on_control(int fd, const void* data, size_t size);

class SupervisorLink {
 public:
  // Returns nullptr if no supervisor has started this process. Throws Error on a second call, or if
  // the start-up message cannot be read, as when an earlier command of a script has consumed it.
  //
  // The call joins the job, unlike launcher_settings(). Until the node reports its outcome, the
  // supervisor sends requests on fd() instead of signals, and treats any exit as a failure.
  static SupervisorLink* of_this_process();

  SupervisorLink(int fd, StartupMessage startup) : fd_(fd), startup_(std::move(startup)) {}

  const StartupMessage& startup_message() const { return startup_; }
  // It stays open until the process ends.
  int fd() const { return fd_; }

  // Reports the outcome. The supervisor takes a success as proof that the job's outputs are on
  // disk, and ignores later outcomes.
  void report(const JobOver& over);
  // Reports an error that has kept the node from joining the job, or from completing it.
  void report(const std::exception& error);
  // These are no outcomes, and may be called often and in any thread.
  void report_can_found();
  void report_prepared();
  void report_advance();
  void report_standby(const std::string& reason);
  // It is dropped if the agent has fallen behind.
  void report_progress(const std::string& progress);

  // What the leader has instead, if it has refused this process for its code.
  std::vector<Fingerprint> expected_code;

 private:
  bool has_joined_ = false;  // of_this_process() has returned this object
  const int fd_;
  const StartupMessage startup_;
};

// Returns SupervisorLink::expected_code. Unless that is empty, the caller must wait until its files
// have these fingerprints, and then exit. The supervisor then starts the node again.
// REQUIRES: the node has ended.
std::vector<Fingerprint> begin_to_await_code();

}  // namespace hemiola
