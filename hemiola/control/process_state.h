// What the supervisor knows about one process of a node, and what its end means. No I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "hemiola/control/node_outcome.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {

enum class Ending : uint8_t {
  none,              // it runs, and has reported no outcome
  finished,          // the job is complete
  stopped,           // the job was stopped on request
  left,              // on request, or because it came after the job's end
  never_joined,      // a user program has exited with 0 without joining
  dismissed,         // the supervisor has killed it, or has forwarded a signal to it
  lost,              // SIGKILL, SIGTERM, the loss of its machine, or removal by the other nodes
  crashed,           // any other signal or exit code without an outcome
  threw,             // its program has failed, and it expects the others to continue
  failed,            // it reports that the job has failed, or has refused it
  unavailable,       // likewise, but another attempt may succeed
  failed_after_job,  // in the code that follows the complete job
};

struct ProcessState {
  uint32_t node = 0;
  uint64_t instance = 0;
  int pid = 0;
  std::string host = {};  // empty: this machine
  bool user_program = false;
  bool joins_later = false, precedes_job = false;  // as in NodePlace

  NodeReport report = {};
  bool running = false;
  bool suspended = false;  // as by SIGSTOP, or its host is silent
  bool got_signal = false, killed_by_supervisor = false;
  bool lost_with_machine = false;
  int signal = 0;     // that has ended it
  int exit_code = 0;  // as a shell shows it

  // A reported outcome counts from the moment of the report, and whatever the exit code is, except
  // for failed_after_job.
  Ending ending() const;
  bool is_graceful() const;  // finished, stopped or left
  bool is_fault() const { return ending() == Ending::crashed || ending() == Ending::threw; }
  bool is_excluded() const {
    return ending() == Ending::threw && is_exclusion(report.outcome->code);
  }
  bool becomes_standby() const {
    return report.outcome && report.outcome->status == kStandbyStatus;
  }
  bool reported(ErrorCode code) const { return report.outcome && report.outcome->code == code; }

  // REQUIRES: !running.
  std::string end_message() const;  // names the node
  std::string end_summary() const;  // a few words, for the exit table
};

}  // namespace hemiola
