// What a node reports to the supervisor on its control connection. An exit code would not do,
// because a user's program has exit codes of its own and may keep running long after the job.
//
//   'j'                          it joins the job, and must later report an outcome
//   'c'                          it can be the founder: it listens, and has any checkpoint
//   'l'                          it has loaded its data, and is ready to be admitted
//   'a'                          it has advanced the job for the first time
//   'f'                          the job has ended on this node, which is writing its results
//   's' status code size reason  its machine waits as a standby; only `reason` counts
//   'p' status code size reason  likewise, with an encoded fleet::JobProgress as `reason`
//   'r' status code size reason  its NodeOutcome; `status` and `code` take one byte each
//   'w'                          it was refused for its code, and exits once that is restored
//
// `size` is the length of the rest, in four bytes.
#pragma once

#include <exception>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "hemiola/core/exit_status.h"
#include "hemiola/error.h"

namespace hemiola {

inline constexpr char kJoinedMessage = 'j';
inline constexpr char kCanFoundMessage = 'c';
inline constexpr char kPreparedMessage = 'l';
inline constexpr char kAdvancedMessage = 'a';
inline constexpr char kAwaitsCodeMessage = 'w';

struct NodeOutcome {
  // A value of exit_status_for_launcher() in core/exit_status.h.
  int status = kFailedStatus;
  ErrorCode code = ErrorCode::job_failed;  // the specific cause, if one is known
  std::string reason;                      // of a failure; it is printed, but never interpreted
};

// Work that another node repeats if this one fails, such as a micro-batch or a block.
struct WorkItem {
  std::string name;  // identifies it
  std::string detail;
};

// What the workers of a process were doing when it ended (work_notes.h).
struct LastWork {
  std::vector<WorkItem> items = {};
  // Where its last loop of training ended, as a number that grows with the job and is the same in
  // all processes. 0 if none has ended, or if it has trained since.
  uint64_t loop_end = 0;
  bool in_collective = false;  // an operation or a loop that the others complete without it

  bool is_in_own_code() const { return items.empty() && !in_collective; }
};

// All that a node has reported so far.
struct NodeReport {
  bool joined = false, prepared = false, advanced = false;
  bool finishing = false;                   // an outcome implies it
  std::optional<NodeOutcome> outcome = {};  // only the first counts
  std::string standby = {};                 // the latest reason for which it waits
  std::string progress = {};                // the latest, if it is the leader
  LastWork last_work = {};                  // its agent adds this after its end
  bool awaits_code = false;                 // it follows the outcome
  bool can_found = false;
};

NodeOutcome node_outcome(const JobOver& over);
NodeOutcome node_outcome(const std::exception& error);

std::string encode_outcome(const NodeOutcome& outcome);
std::string encode_standby(const std::string& reason);
std::string encode_progress(const std::string& progress);

// Reads a node's messages, which may arrive in arbitrary fragments.
class NodeReports {
 public:
  void append(std::string_view bytes);

  const NodeReport& so_far() const { return report_; }

 private:
  // Returns the length of the first message, or 0 if it is incomplete.
  size_t parse_message(std::string_view bytes);

  std::string unparsed_;
  NodeReport report_;
};

}  // namespace hemiola
