// The launcher's job, from its first attempt to its exit code. No I/O and no clock.
//
// The roster knows the machines, and a JobPolicy looks after the processes of one attempt. Whether
// the job waits, begins again or ends is decided only by decide(), in job_decision.cc.
//
// A lost channel discards no state. Dead and unreachable machines look alike, so a job that could
// begin again without them first waits for as long as their work has taken. It thus loses at most
// twice as much time as if it had known which they are.
#pragma once

#include "hemiola/launcher/exit_table.h"
#include "hemiola/launcher/job_policy.h"
#include "hemiola/launcher/roster.h"
#include "hemiola/unstable/launch.h"

namespace hemiola::fleet {

// What a Job asks about its surroundings.
class JobInputs {
 public:
  virtual ~JobInputs() = default;

  virtual uint64_t new_attempt_id() const = 0;
  // With a new secret, and then a new instance, and the paths that only the launcher knows.
  virtual StartupMessage startup_of_attempt(const Flags& flags) const = 0;
  virtual StartupMessage startup_of_process(const NodePlace& place, uint32_t restarts) const = 0;

  // The run's newest intact checkpoint, if it has at least this number.
  virtual ResumeFlags checkpoint_since(uint32_t number) const = 0;
  // As in Results.
  virtual bool lacks_checkpoint() const = 0;
  virtual bool lacks_summary() const = 0;
  virtual std::optional<double> age_of_checkpoint() const = 0;
  // Why a result is not where the user expects it, although it has arrived; or else "".
  virtual std::string misplaced_result() const = 0;

  struct HostsState {
    bool are_connecting = false;
    std::vector<std::string> unreachable = {};
  };
  // Those whose agents the launcher starts itself. It has more patience if the job `needs_all`.
  virtual HostsState hosts(bool needs_all) const = 0;
};

class Job {
 public:
  static constexpr int kMaxAttemptsWithoutCheckpoint = 3;

  struct Start {
    Flags flags;
    SavedAttempt inherited = {};
    bool has_predecessor = false;  // another launcher has begun this run
    uint32_t next_checkpoint = 1;  // the number above those that `flags` was chosen from
  };

  struct Decision {
    enum class What : uint8_t {
      wait,
      wait_for_machines,
      wait_for_work,
      give_up_work,
      begin,  // an attempt, or take over that of an earlier launcher
      try_again,
      exit
    };
    What what = What::wait;
    std::vector<std::string> reasons = {};  // for the user
    ResumeFlags newer_checkpoint = {};
    std::vector<MachineId> machines = {};  // to give up, or without which to try again
    bool was_false_start = false;          // a machine kept the attempt from beginning
    int exit_code = kDoneStatus;
    std::vector<RunFailed> failures = {};
  };

  struct Effects {
    std::vector<std::string> notices;
    std::vector<RunEvent> events;
    std::vector<MachineId> departures;  // they are to be asked to leave
    std::vector<MachineId> given_up;    // although they may have unsaved work
    bool has_begun_attempt = false;     // with new processes
    std::optional<int> exit_code;
    std::string exit_table;  // empty if it would add nothing to the reason of a failure
  };

  // All but `start` must outlive this object.
  Job(const EngineConfig& config, const LaunchOptions& options, const JobInputs& inputs,
      Start start, Instant now);

  // It gets the messages of the machines, and has their orders.
  Roster& roster() { return roster_; }
  void on_signal(int signal, Instant now);
  void on_second_signal();
  // A request to add or remove nodes.
  ControlResponse resize(const ControlRequest& request, Instant now);
  // REQUIRES: no earlier call has returned an exit code.
  Effects update(Instant now);

  bool has_attempt() const { return attempt_.has_value(); }
  bool has_had_attempt() const { return has_had_attempt_; }
  bool lacks_machines() const { return lacks_machines_since_ || !has_had_attempt_; }
  // Whether new machines may come, because people or an autoscaler start them.
  bool is_open_to_machines() const {
    return options_.task ? options_.own_nodes == 0u : !options_.listen.empty();
  }

 private:
  struct Attempt {
    JobPolicy policy;
    Instant began_at;
    // By node, until the policy has seen their end.
    std::set<uint32_t> processes = {};
    std::map<uint32_t, ProcessState> failed_starts = {};
    std::set<uint32_t> asked_to_leave = {};
    std::vector<NodeEnd> ends = {};
    bool has_notable_end = false;

    bool has_ended() const {
      return processes.empty() && failed_starts.empty() && policy.is_ending();
    }
  };

  Decision decide() const;
  Decision after_attempt() const;
  Decision before_attempt() const;
  std::optional<Decision> about_unheard_work() const;
  JobPolicy::Result result_of_attempt() const;
  uint32_t needed_nodes() const;
  size_t tasks() const {  // that a scheduler has started
    return is_open_to_machines() ? config_.cluster.nodes : options_.task.value().size;
  }
  void carry_out(const Decision& decision);
  void give_up(MachineId machine);

  void begin_attempt();
  void consult_policy();
  void start_node(uint32_t node, bool later);
  void add_node(uint32_t node);
  void record_end(const ProcessState& p);
  ControlResponse add_nodes(uint32_t count);
  ControlResponse remove_nodes(const ControlRequest& wanted);

  const EngineConfig& config_;
  const LaunchOptions& options_;
  const JobInputs& inputs_;
  const bool has_predecessor_;
  const Instant started_at_;
  Instant now_;
  Flags flags_;                  // of the current or the next attempt
  uint32_t unseen_checkpoints_;  // those from this number on
  Roster roster_;
  FailureHistory history_;
  std::optional<Attempt> attempt_;
  Effects effects_;

  std::map<uint32_t, uint32_t> starts_;  // by node
  int attempts_without_checkpoint_ = 0;
  bool has_had_attempt_ = false, has_signal_ = false, has_second_signal_ = false;
  std::optional<Instant> lacks_machines_since_;
  std::optional<Instant> paused_since_;  // the end of the last attempt that had begun
  std::optional<Instant> works_since_;  // the last attempt; unknown if an earlier launcher began it
  Decision last_;
};

}  // namespace hemiola::fleet
