#include "hemiola/control/process_state.h"

#include <fmt/format.h>

#include <csignal>
#include <cstring>

namespace hemiola {
namespace {

bool was_killed(const ProcessState& p) {
  return p.exit_code == 128 + SIGKILL || p.exit_code == 128 + SIGTERM;
}

Ending ending_without_outcome(const ProcessState& p) {
  if (p.running) return Ending::none;
  if (p.killed_by_supervisor || p.got_signal) return Ending::dismissed;
  if (was_killed(p)) return Ending::lost;
  if (p.exit_code != 0) return Ending::crashed;
  if (!p.user_program) return Ending::finished;
  return p.report.joined ? Ending::crashed : Ending::never_joined;
}

}  // namespace

Ending ProcessState::ending() const {
  if (!report.outcome) return ending_without_outcome(*this);
  if (reported(ErrorCode::job_over)) return Ending::left;
  switch (report.outcome->status) {
    case kDoneStatus:
      // A built-in node has nothing left to do that a signal could prevent.
      if (exit_code == 0 || got_signal || (!user_program && exit_code > 128))
        return Ending::finished;
      return Ending::failed_after_job;
    case kStoppedEarlyStatus:
      return Ending::stopped;
    case kLeftStatus:
    case kStandbyStatus:
      return Ending::left;
    case kFencedStatus:
      return Ending::lost;
    case kNodeOnlyFailureStatus:
      return Ending::threw;
    case kRetryStatus:
      return Ending::unavailable;
    default:
      return Ending::failed;
  }
}

bool ProcessState::is_graceful() const {
  return ending() == Ending::finished || ending() == Ending::stopped || ending() == Ending::left;
}

std::string ProcessState::end_message() const {
  if (report.outcome && !report.outcome->reason.empty()) return report.outcome->reason;
  const std::string name = fmt::format("node {}{}{}", node, host.empty() ? "" : " on ", host);
  if (killed_by_supervisor) return name + " was ended by the launcher";
  if (signal != 0) return fmt::format("{} (process {}) was ended by {}", name, pid, end_summary());
  if (lost_with_machine) return name + " was lost with its machine";
  if (ending() == Ending::left) return name + " has left";
  if (ending() == Ending::never_joined)
    return name + " has ended without joining the job, and may have written files of its own";
  if (ending() == Ending::lost && !report.outcome) return name + " has lost its training process";
  const bool in_job = exit_code == 0 && ending() == Ending::crashed;
  return fmt::format("{} ended with {}{}", name, end_summary(),
                     in_job ? " in the middle of the job" : "");
}

std::string ProcessState::end_summary() const {
  if (killed_by_supervisor) return "ended by the launcher";
  if (signal != 0) return fmt::format("signal {} ({})", signal, ::strsignal(signal));
  switch (ending()) {
    case Ending::finished:
      return "done";
    case Ending::stopped:
      return "stopped gracefully";
    case Ending::left:
      return becomes_standby() ? "became a standby" : "left";
    case Ending::threw:
      return is_excluded() ? "left out" : "failed";
    case Ending::lost:
      return report.outcome ? "removed while unresponsive" : "lost";
    case Ending::failed:
    case Ending::unavailable:
      return fmt::format("status {}", report.outcome->status);
    default:
      return fmt::format("{} {}", user_program ? "exit code" : "status", exit_code);
  }
}

}  // namespace hemiola
