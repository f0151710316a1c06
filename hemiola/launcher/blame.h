// Which ends of processes, and which work item, explain a failure, and with which code the command
// then exits. No I/O and no clock.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "hemiola/control/process_state.h"
#include "hemiola/core/types.h"
#include "hemiola/events.h"

namespace hemiola {

// What is remembered from one attempt at a job to the next. Its size is bounded.
class FailureHistory {
 public:
  // A work item during which processes have ended.
  struct Suspect {
    WorkItem item;
    Instant first_end;
    uint32_t ends = 0;
    std::set<uint32_t> nodes = {};
    // One of them was started after the first had ended, so they were not preempted together.
    bool recurred = false;

    bool is_confirmed() const { return ends >= 3 && recurred; }
    // The job may give the item to the same few nodes every time, so that the others never try it.
    bool keeps_recurring() const { return nodes.size() > 1 && ends > 2 * nodes.size(); }
  };

  // Counts the end of `p` against each of its items, and returns the one with the most ends.
  std::optional<Suspect> add(const ProcessState& p, Instant started, Instant now);

 private:
  std::deque<Suspect> suspects_;
};

// The evidence of one attempt. See job_policy.h for *proven*.
class Blame {
 public:
  struct Verdict {
    int exit_code;
    std::vector<RunFailed> failures;
  };

  // `history` must outlive this object.
  Blame(uint32_t nodes, FailureHistory& history) : nodes_(nodes), history_(history) {}

  void on_end(const ProcessState& p, bool is_proven, Instant started, Instant ended);
  // A new process has advanced the job, which has thus got over the ends so far.
  void on_recovery();
  // The user stops a job that would have continued, so earlier ends explain no later failure.
  void on_stop(Instant now);
  // The job has failed for good, so later ends are only consequences.
  void on_job_failed() { has_failed_ = true; }

  // The item in which the last victim has ended.
  const std::optional<FailureHistory::Suspect>& suspect() const { return suspect_; }
  bool is_common_mistake() const { return faults_in_a_row_ >= std::min(nodes_, 2u); }

  // `ends` are those that the job has not got over. `success` is finished, stopped or none. Empty
  // if nothing has failed.
  std::optional<Verdict> verdict(std::vector<ProcessState> ends, Ending success) const;

 private:
  bool victim_explains(const std::vector<ProcessState>& ends) const;

  const uint32_t nodes_;
  FailureHistory& history_;
  bool has_failed_ = false;
  std::optional<ProcessState> victim_;  // the last member that was lost or faulty
  std::optional<FailureHistory::Suspect> suspect_;
  bool victim_is_first_ = false;  // neither a fault nor an end in its item has preceded it
  Instant victim_end_, last_fault_, last_other_end_;
  uint32_t faults_in_a_row_ = 0;  // among the ends of proven members

  // No other node repeats a program's own code, and after the last loop that code may be what saves
  // the result. These are the ends that have cut such code short, by node.
  std::map<uint32_t, ProcessState> ends_after_loop_;
  uint64_t last_loop_end_ = 0;  // LastWork::loop_end of the processes that have finished
};

}  // namespace hemiola
