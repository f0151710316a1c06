// Determines the exit code of a training job and explains its failure to the user. This is done by
// the *supervisor*, the process that starts the processes of the job's nodes and waits for them.
//
// When a job fails, most of its processes end with an error, but usually one of them is the cause
// and the others fail as a consequence. The supervisor fills in a JobResult while the job runs.
// Once all processes have ended, report_job_result() finds the cause and reports each distinct
// reason once.
#pragma once

#include <string>

#include "hemiola/events.h"
#include "hemiola/launch/node_process.h"

namespace hemiola {

struct JobResult {
  bool user_program = false;  // the nodes run a user's own program, not one of Hemiola's
  uint32_t nodes = 1;         // at the start of the job
  NodeProcess::Clock::time_point start_time = NodeProcess::Clock::now();

  bool done = false;           // some node has reported that the job has ended without failure
  bool stopped_early = false;  // the job ended on request, before all work was done
  bool any_left = false;       // some node has left on request while the job continued
  int interrupt_signal = 0;    // the signal that the supervisor has received; 0: none
  const NodeProcess* first_failed = nullptr;  // the first process whose failure ended the job
};

// True if the process was killed by a signal (for a user's program, only SIGKILL and SIGTERM
// count), has lost its ssh connection, was removed from the job, or has reported a temporary
// failure, such as lost contact with the other nodes or a full disk. The job's program and settings
// may then be correct, so that another attempt can succeed.
bool failed_transiently(const NodeProcess& process);

// Returns the job's exit code (core/exit_status.h). If the job has failed, `on_failure` gets a
// RunFailed event for each distinct reason.
// REQUIRES: all processes have ended.
int report_job_result(const JobResult& result, const NodeProcesses& processes,
                      const EventListener& on_failure);

// Prints "hemiola: LINE" on standard error.
void print_notice(const std::string& line);

}  // namespace hemiola
