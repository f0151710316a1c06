// The one place that maps the outcome of a job to the exit code of a process.
//
// Schedulers, scripts and the Python package all act on the exit code, so 0 must mean exactly one
// thing: the job has done all its work, and its model has no NaN or infinity and is completely
// saved.
//
// A node's protocol state machines report the end of a job as a JobOver (core/state_machine.h). Its
// flag `ok` is set unless something failed, and `early` is set if the job is unfinished but can be
// resumed. The flags `fenced`, `left` and `node_only_failure` say that only this node ends, for the
// reasons given at kFencedStatus, kLeftStatus and kNodeOnlyFailureStatus below.
//
// A report of complete success can be trusted, because:
//  - workers check the model and save it before they report that they have finished;
//  - the job fails if parameters that were lost with failed nodes had to be reset to initial
//    values, unless the user allowed that;
//  - a node that was not told that the job has ended reads the outcome from the service (such as
//    etcd) that stores the list of the job's nodes.
//
// docs/reference/endings.md describes the exit codes for users.
#pragma once

#include "hemiola/core/state_machine.h"

namespace hemiola {

inline constexpr int kDoneStatus = 0;
inline constexpr int kFailedStatus = 1;  // another try cannot help
inline constexpr int kRetryStatus = 75;  // retry: machines, links or a disk failed (EX_TEMPFAIL)
inline constexpr int kStoppedEarlyStatus = 130;  // stopped on request or by a time limit

// Only for a node's report to Hemiola's own launcher (the supervisor process that starts the
// nodes), which decides whether to replace the node.
inline constexpr int kFencedStatus = 3;  // the other nodes removed it from the job, and continue
inline constexpr int kLeftStatus = 4;    // it left gracefully; the job continues
inline constexpr int kNodeOnlyFailureStatus = 5;  // one of its workers failed; the others continue

inline bool job_finished(const JobOver& over) { return over.ok && !over.early; }

// Why the job has not finished: `over.code` if the job failed with a code more specific than
// job_failed, or else the code that the flags of `over` imply.
// REQUIRES: !job_finished(over).
inline ErrorCode code_of(const JobOver& over) {
  if (over.ok) return over.left ? ErrorCode::left : ErrorCode::interrupted;
  if (over.code != ErrorCode::job_failed) return over.code;
  if (over.fenced) return ErrorCode::removed;
  return over.early ? ErrorCode::unavailable : ErrorCode::job_failed;
}

// The exit code of a process that a user or an external launcher, such as Slurm, has started.
// exit_code() is from hemiola/error.h, and gives the exit code for each ErrorCode.
inline int exit_status(const JobOver& over) {
  if (over.ok) return job_finished(over) ? kDoneStatus : kStoppedEarlyStatus;
  const bool again = over.early || over.fenced || exit_code(over.code) == kRetryStatus;
  return again ? kRetryStatus : kFailedStatus;
}

// The exit code of a node that Hemiola's own launcher has started. The launcher itself exits with 0
// only if a node has exited with 0.
inline int exit_status_for_launcher(const JobOver& over) {
  if (over.left) return kLeftStatus;
  if (!over.ok && over.node_only_failure) return kNodeOnlyFailureStatus;
  if (!over.ok && over.fenced) return kFencedStatus;
  return exit_status(over);
}

}  // namespace hemiola
