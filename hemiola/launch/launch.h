// Starts the nodes of a job as processes of this machine, or of others over ssh, and makes sure
// that all of them end. Meanwhile the user may add and remove nodes (launch/control_socket.h).
#pragma once

#include <string>
#include <vector>

#include "hemiola/config/flags.h"
#include "job/job.h"

namespace hemiola {

struct LaunchResult {
  // As exit_status() in core/exit_status.h. The reasons of a failure were printed.
  int status = 0;
};

struct LaunchOptions {
  // Started as "PROGRAM node FD", where FD is the file from which the node reads its NodeOrder and
  // to which it writes its reason. With ssh, the program must exist on all hosts.
  std::string program;
  std::vector<std::string> hosts;  // nodes are spread over them in turn; empty: this machine
  std::string ssh = "ssh -o BatchMode=yes";
};

// Runs the job with job.cluster.nodes processes, and leaves no process, socket or folder behind.
// REQUIRES: this process has no other thread.
LaunchResult launch(const Job& job, const Flags& flags, const LaunchOptions& options);

// Runs in a process that launch() has started: reads the order, runs the node and reports how it
// ended. Returns the exit status.
int obey(int control_fd);

}  // namespace hemiola
