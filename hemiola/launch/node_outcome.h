// What a node tells its supervisor, which is the process that has started it.
//
// The supervisor must know whether a process has finished the job, has left it gracefully while the
// other nodes continue, was removed from it by them, or has failed. An exit code cannot say this,
// because the user's training program has exit codes of its own and may keep running long after the
// job. So a node reports on its control connection, a socket to the supervisor:
//
//   'j'                            it joins the job, and must later report an outcome
//   'c' size checkpoint            it has completed a checkpoint; `size` (four bytes) is the length
//                                  of `checkpoint`, a serialised ResumeFlags struct with the
//                                  checkpoint's path and sequence number.
//                                  Only nodes that were started over ssh send this (see below),
//                                  because the supervisor may have no access to their disks.
//   'f'                            the job has ended on this node, which is writing its results
//   'r' status code size reason    its outcome (NodeOutcome); `status` and `code` take one byte
//                                  each, and `size` (four bytes) is the length of the text `reason`
//
// A node that was started over ssh has no connection back to the supervisor. A wrapper process on
// the node's host (remote_link.h) then receives these messages instead. It forwards the reports of
// checkpoints through ssh, and passes the outcome on as an exit code from a reserved range.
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
  // Says either how the whole job has ended, or why only this node has. The job may have finished,
  // been stopped early, failed for good (kFailedStatus), or failed because of a machine, a
  // connection or a disk, so that a restart may help. The node alone may have left, been removed by
  // the others, or had a failure in one of its training threads. The values are those of
  // exit_status_for_launcher() in core/exit_status.h.
  int status = kFailedStatus;
  ErrorCode code = ErrorCode::job_failed;  // the specific cause, if one is known
  std::string reason;                      // of a failure; it is printed, but never interpreted
};

// A node's outcome, given how the job has ended for it (`over`) or what it has thrown (`error`).
NodeOutcome node_outcome(const JobOver& over);
NodeOutcome node_outcome(const std::exception& error);

// The messages that report an outcome and a checkpoint.
std::string encode_outcome(const NodeOutcome& outcome);
std::string encode_checkpoint_report(const ResumeFlags& checkpoint);

// All that a node has reported so far. Its messages may arrive in arbitrary fragments.
class NodeReports {
 public:
  void append(std::string_view bytes);

  // Whether the node has sent 'j', and whether it has sent 'f' or an outcome.
  bool joined() const { return joined_; }
  bool finishing() const { return finishing_ || outcome_; }
  // Only the first outcome counts.
  const std::optional<NodeOutcome>& outcome() const { return outcome_; }
  // The newest checkpoint that was reported since the last call.
  std::optional<ResumeFlags> take_checkpoint() { return std::exchange(checkpoint_, {}); }

 private:
  // Handles the message at the beginning of `bytes`, and returns its length, or 0 if it is
  // incomplete.
  size_t parse_message(std::string_view bytes);

  std::string unparsed_;
  std::optional<ResumeFlags> checkpoint_;
  bool joined_ = false;
  bool finishing_ = false;
  std::optional<NodeOutcome> outcome_;
};

// The remote wrapper's exit codes from this value up to 254 are reserved for outcomes.
inline constexpr int kFirstWrapperCode = 240;
// ssh exits with this code if its connection fails or if a signal has ended the remote program. The
// wrapper also exits with it if a signal has ended the node's process. For a user's training
// program, that holds only for SIGKILL and SIGTERM (or a shell's exit codes for them, 137 and 143),
// and only if the program has reported no outcome.
inline constexpr int kLostOverSsh = 255;

// These convert an outcome to the wrapper's exit code and back, and keep the status. They drop the
// reason, and every ErrorCode except job_over (the node tried to join after the job had finished).
int wrapper_code_of(const NodeOutcome& outcome);
std::optional<NodeOutcome> outcome_of_wrapper_code(int code);

}  // namespace hemiola
