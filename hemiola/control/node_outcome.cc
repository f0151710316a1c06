#include "hemiola/control/node_outcome.h"

#include <algorithm>
#include <cstring>

#include "hemiola/net/leave_requests.h"
#include "hemiola/unstable/core/text/failure_text.h"

namespace hemiola {
namespace {

constexpr char kOutcomeMessage = 'r', kStandbyMessage = 's', kProgressMessage = 'p';
constexpr size_t kOutcomeHeaderBytes = 3 + sizeof(uint32_t);
// Less than a socket's buffer, so that reporting never blocks.
constexpr size_t kMaxReasonBytes = 1 << 15;

std::string encode(char kind, const NodeOutcome& outcome) {
  const auto size = static_cast<uint32_t>(std::min(outcome.reason.size(), kMaxReasonBytes));
  std::string message = {kind, static_cast<char>(outcome.status), static_cast<char>(outcome.code)};
  message.append(reinterpret_cast<const char*>(&size), sizeof size);
  return message.append(outcome.reason, 0, size);
}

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

std::string encode_outcome(const NodeOutcome& outcome) { return encode(kOutcomeMessage, outcome); }

std::string encode_standby(const std::string& reason) {
  return encode(kStandbyMessage, {.reason = reason});
}

std::string encode_progress(const std::string& progress) {
  return encode(kProgressMessage, {.reason = progress});
}

void NodeReports::append(std::string_view bytes) {
  unparsed_ += bytes;
  size_t parsed = 0;
  while (parsed < unparsed_.size()) {
    const size_t length = parse_message(std::string_view(unparsed_).substr(parsed));
    if (length == 0) break;
    parsed += length;
  }
  unparsed_.erase(0, parsed);
}

size_t NodeReports::parse_message(std::string_view bytes) {
  const char kind = bytes[0];
  if (kind != kOutcomeMessage && kind != kStandbyMessage && kind != kProgressMessage) {
    if (kind == kJoinedMessage) report_.joined = true;
    if (kind == kCanFoundMessage) report_.can_found = true;
    if (kind == kPreparedMessage) report_.prepared = true;
    if (kind == kAdvancedMessage) report_.advanced = true;
    if (kind == kAwaitsCodeMessage) report_.awaits_code = true;
    if (kind == net::LeaveRequests::kFinishing) report_.finishing = true;
    return 1;
  }
  constexpr size_t header = kOutcomeHeaderBytes;
  uint32_t size = 0;
  if (bytes.size() < header) return 0;
  std::memcpy(&size, &bytes[header - sizeof size], sizeof size);
  if (bytes.size() - header < size) return 0;
  const std::string content(bytes.substr(header, size));
  if (kind != kOutcomeMessage) {
    (kind == kStandbyMessage ? report_.standby : report_.progress) = content;
    return header + size;
  }
  const ErrorCode code = std::min(static_cast<ErrorCode>(bytes[2]), kLastErrorCode);
  if (!report_.outcome) report_.outcome = {static_cast<uint8_t>(bytes[1]), code, content};
  report_.finishing = true;
  return header + size;
}

}  // namespace hemiola
