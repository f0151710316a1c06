// The decisions about the processes of one attempt: which nodes to start, which processes to kill,
// and what their ends mean. No I/O and no clock.
//
//  - The end of a process costs only its node, which is started again (restart_rule.h).
//  - Until the job has begun, an error ends it if no other machine can do better.
//  - The members decide whether the job goes on. A failure that one of them reports is the job's
//    only for as long as the others have not removed that member.
//  - A process that may be saving is killed only after `patience`, or after a second signal.
//  - A process that hangs or is suspended outside the job is replaced after `hang_limit`. One
//    that waits for its code to be restored may do so until the job ends.
//  - The result of a stop is whether the members have saved. A fault before it counts only if it
//    would have ended the job without a restart.
//
// Replacements could keep a hopeless job alive for ever. So they start only while a *proven* member
// runs, one that has begun the job or has advanced it, and the job fails when one work item has
// ended a process of every node that is left, or keeps ending those of several.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "hemiola/control/process_state.h"
#include "hemiola/core/membership.h"
#include "hemiola/events.h"
#include "hemiola/launcher/blame.h"
#include "hemiola/launcher/restart_rule.h"

namespace hemiola {

// Decides for one attempt, which lasts from the start of all nodes until no process runs.
class JobPolicy {
 public:
  // When the job ends, a process that is not saving has this long to report or to wake up.
  static constexpr Duration kGrace = milliseconds(1500);
  // A process whose program has thrown saves nothing, and has this long for its exit handlers.
  static constexpr Duration kExitTime = seconds(5);

  struct Options {
    uint32_t nodes = 1;    // at the start
    bool survives = true;  // the job can continue without a node
    Duration patience, hang_limit;
    bool replaces_only_node = false;  // if a signal has ended it
    // What the job cannot begin without. `min_nodes` is 0 if further machines may come.
    bool needs_node_0 = false;
    uint32_t min_nodes = 0;
  };

  struct Actions {
    std::vector<uint32_t> start, kill;          // nodes
    std::map<uint32_t, std::string> set_aside;  // with the reason
    bool stop_job = false;                      // ask all processes to save and end
    std::vector<std::string> notices;
  };

  struct Result {
    // For another attempt, judged only by how the processes have ended.
    enum class Outlook : uint8_t { none, needs_checkpoint, good };
    int exit_code = kDoneStatus;  // unless the job is restarted
    std::vector<RunFailed> failures = {};
    Outlook outlook = Outlook::none;
  };

  // The caller starts the first process of each node. `history` must outlive this object.
  JobPolicy(Options options, FailureHistory& history)
      : options_(options), blame_(options.nodes, history) {}

  // `processes` are those that run, and those that have ended or failed to start since the last
  // call: at most one per node. `stored` has no members until the job has begun.
  Actions update(std::span<const ProcessState> processes, const Membership& stored, Instant now);

  void on_signal(int signal, Instant now);
  void on_second_signal() { kills_all_ = true; }
  // The user adds a node, which the caller starts, or takes one out of the job.
  void on_added(uint32_t node) { nodes_.erase(node); }
  void on_removed(uint32_t node);

  bool has_begun() const { return has_begun_; }
  bool is_ending() const { return signal_ != 0 || ending_since_; }
  bool awaits_restart(uint32_t node) const;
  // The attempt is over when no process runs and is_ending().
  Result result() const;

 private:
  // When its process was first seen in each condition.
  struct Times {
    std::optional<Instant> started, prepared, admitted, advanced, suspended, reported;
  };
  struct Node {
    Times since;
    bool is_wanted = true;
    FailedStarts failed_starts;
    std::optional<Instant> ended_start;     // of its last process, until it is started again
    std::optional<ProcessState> early_end;  // its last, if that was before the job began
    std::string last_end;
    std::string notice;      // of its last end, until it is clear that the job goes on
    Duration longest_start;  // that its earlier processes have spent before they were ready
    Instant unresolved_at;   // of its entry in unresolved_
  };

  void warn_of_no_join(std::span<const ProcessState> processes, Instant now, Actions& actions);
  bool is_proven(const ProcessState& p) const;
  bool is_member(const ProcessState& p) const;
  bool is_active(const ProcessState& p) const;

  void observe(const ProcessState& p, Instant now);
  void on_end(const ProcessState& p, Instant now);
  bool prevents_begin(const ProcessState& p) const;
  void fail_if_it_cannot_begin(std::span<const ProcessState> processes, Instant now);
  void add_unresolved(const ProcessState& p, Instant ended);
  bool can_go_on(std::span<const ProcessState> processes, Instant now) const;
  bool lingers(const ProcessState& p, Instant now) const;
  bool should_kill(const ProcessState& p, Instant now) const;
  void restart_nodes(std::span<const ProcessState> processes, Instant now, Actions& actions);

  std::optional<Blame::Verdict> verdict() const;
  Result::Outlook outlook() const;

  const Options options_;
  Blame blame_;
  std::map<uint32_t, Node> nodes_;
  std::optional<Membership> membership_;   // empty unless it is known and has members
  std::set<uint64_t> first_members_;       // their instances
  std::optional<Duration> longest_start_;  // of the processes that have got ready
  bool has_begun_ = false;
  bool has_failed_ = false;              // for good, whatever the members do
  Ending success_ = Ending::none;        // or finished or stopped
  std::optional<Instant> ending_since_;  // reset if the members go on after all
  int signal_ = 0;
  std::optional<Instant> signalled_at_;
  Instant faults_count_from_;  // the time of the signal, unless the job had failed by then
  bool kills_all_ = false, has_signalled_program_ = false;

  bool has_warned_of_separate_work_ = false;
  uint32_t never_joined_ = 0;  // nodes whose program has succeeded without the job
  bool may_warn_of_no_join_ = true;

  std::vector<ProcessState> unresolved_;  // ends that the job has not got over; one per node
};

}  // namespace hemiola
