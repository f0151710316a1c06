#include "hemiola/error.h"

#include <iterator>

#include "hemiola/core/exit_status.h"

namespace hemiola {

std::string_view to_string(ErrorCode code) {
  static constexpr std::string_view kNames[] = {
      "invalid_input", "incompatible", "interrupted", "diverged",        "disk_full",
      "unavailable",   "other_job",    "cut_off",     "state_lost",      "rows_lost",
      "removed",       "left",         "job_over",    "job_failed",      "out_of_memory",
      "differs",       "faulty",       "disputed",    "too_many_at_once"};
  static_assert(std::size(kNames) == static_cast<size_t>(kLastErrorCode) + 1);
  return kNames[static_cast<size_t>(code)];
}

int exit_code(ErrorCode code) {
  switch (code) {
    case ErrorCode::job_over:
      return kDoneStatus;
    case ErrorCode::interrupted:
    case ErrorCode::left:
      return kStoppedEarlyStatus;
    case ErrorCode::disk_full:
    case ErrorCode::unavailable:
    case ErrorCode::cut_off:
    case ErrorCode::state_lost:
    case ErrorCode::rows_lost:
    case ErrorCode::removed:
    case ErrorCode::too_many_at_once:
      return kRetryStatus;
    case ErrorCode::invalid_input:
    case ErrorCode::incompatible:
    case ErrorCode::diverged:
    case ErrorCode::other_job:
    case ErrorCode::job_failed:
    case ErrorCode::out_of_memory:
    case ErrorCode::differs:
    case ErrorCode::faulty:
    case ErrorCode::disputed:
      break;
  }
  return kFailedStatus;
}

ErrorCode code_of(const std::exception& error) {
  const auto* ours = dynamic_cast<const Error*>(&error);
  return ours ? ours->code() : ErrorCode::job_failed;
}

}  // namespace hemiola
