#include "hemiola/launch/node_outcome.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/net/leave_requests.h"

namespace hemiola {
namespace {

constexpr char kOutcomeMessage = 'r';
constexpr size_t kOutcomeHeaderBytes = 3 + sizeof(uint32_t);
// Less than a socket's buffer, so that reporting never blocks.
constexpr size_t kMaxReasonBytes = 1 << 15;

// Wrapper code kFirstWrapperCode + i stands for status i of this list.
constexpr std::array kWrappedStatuses = {kFailedStatus, kDoneStatus,   kStoppedEarlyStatus,
                                         kLeftStatus,   kFencedStatus, kNodeOnlyFailureStatus,
                                         kRetryStatus};
constexpr int kJobOverWrapperCode = kFirstWrapperCode + static_cast<int>(kWrappedStatuses.size());

}  // namespace

NodeOutcome node_outcome(const JobOver& over) {
  return {exit_status_for_launcher(over), over.code, over.ok ? "" : over.reason};
}

NodeOutcome node_outcome(const std::exception& error) {
  const ErrorCode code = code_of(error);
  const int status = code == ErrorCode::left      ? kLeftStatus
                     : code == ErrorCode::removed ? kFencedStatus
                                                  : exit_code(code);
  return {status, code, exception_text(error)};
}

std::string encode_outcome(const NodeOutcome& outcome) {
  const auto size = static_cast<uint32_t>(std::min(outcome.reason.size(), kMaxReasonBytes));
  std::string message = {kOutcomeMessage, static_cast<char>(outcome.status),
                         static_cast<char>(outcome.code)};
  message.append(reinterpret_cast<const char*>(&size), sizeof size);
  return message.append(outcome.reason, 0, size);
}

void NodeReports::append(std::string_view bytes) {
  if (outcome_) return;
  unparsed_ += bytes;
  const std::string flags = unparsed_.substr(0, unparsed_.find(kOutcomeMessage));
  joined_ = joined_ || flags.find(kJoinedMessage) != flags.npos;
  finishing_ = finishing_ || flags.find(net::LeaveRequests::kFinishing) != flags.npos;
  unparsed_.erase(0, flags.size());
  if (unparsed_.size() < kOutcomeHeaderBytes) return;
  uint32_t size = 0;
  std::memcpy(&size, &unparsed_[3], sizeof size);
  if (unparsed_.size() - kOutcomeHeaderBytes < size) return;
  outcome_ = NodeOutcome{static_cast<uint8_t>(unparsed_[1]),
                         std::min(static_cast<ErrorCode>(unparsed_[2]), kLastErrorCode),
                         unparsed_.substr(kOutcomeHeaderBytes, size)};
}

int wrapper_code_of(const NodeOutcome& outcome) {
  if (outcome.code == ErrorCode::job_over && outcome.status != kDoneStatus) {
    return kJobOverWrapperCode;
  }
  const auto found = std::ranges::find(kWrappedStatuses, outcome.status);
  if (found == kWrappedStatuses.end()) return kFirstWrapperCode;
  return kFirstWrapperCode + static_cast<int>(found - kWrappedStatuses.begin());
}

std::optional<NodeOutcome> outcome_of_wrapper_code(int code) {
  if (code == kJobOverWrapperCode) return NodeOutcome{kFailedStatus, ErrorCode::job_over, ""};
  if (code < kFirstWrapperCode || code > kJobOverWrapperCode) return std::nullopt;
  return NodeOutcome{.status = kWrappedStatuses[static_cast<size_t>(code - kFirstWrapperCode)]};
}

}  // namespace hemiola
