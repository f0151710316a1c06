// Maps the outcome of a job to the exit code of a process (docs/reference/events.md).
//
// 0 means exactly one thing: the job has done all its work, and its model is finite and completely
// saved. That can be trusted, because:
//  - workers check the model and save it before they report that they have finished;
//  - the job fails if lost parameters had to be reset, unless the user allowed that.
#pragma once

#include "hemiola/core/state_machine.h"

namespace hemiola {

inline constexpr int kDoneStatus = 0;
inline constexpr int kFailedStatus = 1;  // another try cannot help
inline constexpr int kRetryStatus = 75;  // retry: machines, links or a disk failed (EX_TEMPFAIL)
inline constexpr int kStoppedEarlyStatus = 130;  // stopped on request or by a time limit

// These are reported only to the supervisor, which decides whether to replace the node.
inline constexpr int kFencedStatus = 3;  // the other nodes removed it from the job, and continue
inline constexpr int kLeftStatus = 4;    // it left gracefully; the job continues
inline constexpr int kNodeOnlyFailureStatus = 5;  // one of its workers failed; the others continue
inline constexpr int kStandbyStatus = 6;          // it left, and must be started again as a standby

// Whether a node that fails for this reason is left out, instead of being started again.
inline bool is_exclusion(ErrorCode code) {
  return code == ErrorCode::differs || code == ErrorCode::faulty;
}

inline bool job_finished(const JobOver& over) { return over.ok && !over.early; }

// REQUIRES: !job_finished(over).
inline ErrorCode code_of(const JobOver& over) {
  if (over.ok) return over.left ? ErrorCode::left : ErrorCode::interrupted;
  if (over.code != ErrorCode::job_failed) return over.code;
  if (over.fenced) return ErrorCode::removed;
  return over.early ? ErrorCode::unavailable : ErrorCode::job_failed;
}

// For a node that is alone.
inline int exit_status(const JobOver& over) {
  if (over.ok) return job_finished(over) ? kDoneStatus : kStoppedEarlyStatus;
  const bool again = over.early || over.fenced || exit_code(over.code) == kRetryStatus;
  return again ? kRetryStatus : kFailedStatus;
}

// For a node under the supervisor, which itself exits with 0 only if a node has.
inline int exit_status_for_launcher(const JobOver& over) {
  if (over.left) return over.becomes_standby ? kStandbyStatus : kLeftStatus;
  if (!over.ok && over.node_only_failure) return kNodeOnlyFailureStatus;
  if (!over.ok && over.fenced) return kFencedStatus;
  return exit_status(over);
}

}  // namespace hemiola
