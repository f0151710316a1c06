// What a node reports to the supervisor on its control connection. An exit code would not do,
// because a user's program has exit codes of its own and may keep running long after the job.
//
//   'j'                          it joins the job, and must later report an outcome
//   'c' size checkpoint          it has completed a checkpoint (ResumeFlags); only sent over ssh
//   'f'                          the job has ended on this node, which is writing its results
//   'r' status code size reason  its NodeOutcome; `status` and `code` take one byte each
//
// `size` is the length of the rest, in four bytes. Over ssh, the wrapper (remote_link.h) receives
// these messages, and passes the outcome on as an exit code from a reserved range.
#pragma once

#include <exception>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "hemiola/config/flags.h"
#include "hemiola/core/exit_status.h"
#include "hemiola/error.h"

namespace hemiola {

inline constexpr char kJoinedMessage = 'j';

struct NodeOutcome {
  // A value of exit_status_for_launcher() in core/exit_status.h.
  int status = kFailedStatus;
  ErrorCode code = ErrorCode::job_failed;  // the specific cause, if one is known
  std::string reason;                      // of a failure; it is printed, but never interpreted
};

NodeOutcome node_outcome(const JobOver& over);
NodeOutcome node_outcome(const std::exception& error);

std::string encode_outcome(const NodeOutcome& outcome);
std::string encode_checkpoint_report(const ResumeFlags& checkpoint);

// All that a node has reported so far. Its messages may arrive in arbitrary fragments.
class NodeReports {
 public:
  void append(std::string_view bytes);

  bool joined() const { return joined_; }
  bool finishing() const { return finishing_ || outcome_; }
  // Only the first outcome counts.
  const std::optional<NodeOutcome>& outcome() const { return outcome_; }
  // The newest checkpoint that was reported since the last call.
  std::optional<ResumeFlags> take_checkpoint() { return std::exchange(checkpoint_, {}); }

 private:
  // Returns the length of the first message, or 0 if it is incomplete.
  size_t parse_message(std::string_view bytes);

  std::string unparsed_;
  std::optional<ResumeFlags> checkpoint_;
  bool joined_ = false;
  bool finishing_ = false;
  std::optional<NodeOutcome> outcome_;
};

// The remote wrapper's exit codes from this value up to 254 are reserved for outcomes.
inline constexpr int kFirstWrapperCode = 240;
// ssh exits with this code if its connection fails or a signal has ended the remote program. So
// does the wrapper if its node was killed (NodeProcess::killed()).
inline constexpr int kLostOverSsh = 255;

// These keep the status, but drop the reason and every ErrorCode except job_over.
int wrapper_code_of(const NodeOutcome& outcome);
std::optional<NodeOutcome> outcome_of_wrapper_code(int code);

}  // namespace hemiola
