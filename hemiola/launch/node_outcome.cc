#include "hemiola/launch/node_outcome.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "hemiola/core/text/failure_text.h"
#include "hemiola/launch/run_identity.h"
#include "hemiola/net/leave_requests.h"

namespace hemiola {
namespace {

constexpr char kOutcomeMessage = 'r';
constexpr char kCheckpointMessage = 'c';
constexpr size_t kOutcomeHeaderBytes = 3 + sizeof(uint32_t);
constexpr size_t kCheckpointHeaderBytes = 1 + sizeof(uint32_t);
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

std::string encode_checkpoint_report(const ResumeFlags& checkpoint) {
  Flags flags;
  flags.resume = checkpoint;
  const std::string description = encode_run_identity(flags);
  const auto size = static_cast<uint32_t>(description.size());
  std::string message = {kCheckpointMessage};
  return message.append(reinterpret_cast<const char*>(&size), sizeof size).append(description);
}

void NodeReports::append(std::string_view bytes) {
  if (outcome_) return;
  unparsed_ += bytes;
  size_t parsed = 0;
  while (parsed < unparsed_.size() && !outcome_) {
    const size_t length = parse_message(std::string_view(unparsed_).substr(parsed));
    if (length == 0) break;
    parsed += length;
  }
  unparsed_.erase(0, parsed);
}

size_t NodeReports::parse_message(std::string_view bytes) {
  const char kind = bytes[0];
  if (kind != kOutcomeMessage && kind != kCheckpointMessage) {
    joined_ = joined_ || kind == kJoinedMessage;
    finishing_ = finishing_ || kind == net::LeaveRequests::kFinishing;
    return 1;
  }
  // Both headers end with the size of the rest.
  const size_t header = kind == kOutcomeMessage ? kOutcomeHeaderBytes : kCheckpointHeaderBytes;
  uint32_t size = 0;
  if (bytes.size() < header) return 0;
  std::memcpy(&size, &bytes[header - sizeof size], sizeof size);
  if (bytes.size() - header < size) return 0;
  const std::string content(bytes.substr(header, size));
  if (kind == kOutcomeMessage) {
    outcome_ = NodeOutcome{static_cast<uint8_t>(bytes[1]),
                           std::min(static_cast<ErrorCode>(bytes[2]), kLastErrorCode), content};
  } else if (Flags flags; decode_run_identity(content, flags)) {
    checkpoint_ = flags.resume;
  }
  return header + size;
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
