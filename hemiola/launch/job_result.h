// Determines a job's exit code and explains its failure. Most processes of a failed job end with an
// error, but usually only one of them is the cause.
#pragma once

#include <string>

#include "hemiola/events.h"
#include "hemiola/launch/node_process.h"

namespace hemiola {

struct JobResult {
  bool user_program = false;
  uint32_t nodes = 1;  // at the start of the job
  NodeProcess::Clock::time_point start_time = NodeProcess::Clock::now();

  bool done = false;           // some node has reported that the job has ended without failure
  bool stopped_early = false;  // the job ended on request, before all work was done
  bool any_left = false;       // some node has left on request while the job continued
  int interrupt_signal = 0;    // the signal that the supervisor has received; 0: none
  const NodeProcess* first_failed = nullptr;  // the first process whose failure ended the job
};

// Whether another attempt may succeed: the process was killed(), was removed from the job, or has
// reported a temporary failure, such as lost contact or a full disk.
bool failed_transiently(const NodeProcess& process);

// Returns the job's exit code (core/exit_status.h). If the job has failed, `on_failure` gets a
// RunFailed event for each distinct reason.
// REQUIRES: all processes have ended.
int report_job_result(const JobResult& result, const NodeProcesses& processes,
                      const EventListener& on_failure);

// Prints "hemiola: LINE" on standard error.
void print_notice(const std::string& line);

}  // namespace hemiola
