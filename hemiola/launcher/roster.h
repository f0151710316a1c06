// What the launcher knows about its machines and their processes, and all decisions about them:
// which may run nodes, which are given up, and which memberships are stored. No I/O and no clock.
//
//  - A machine gets nodes only when its routes to the others are known.
//  - Silence counts against a machine only while another one is heard, because otherwise the
//    launcher may be the one that is cut off.
//  - A silent machine keeps its members. The nodes may still reach each other, and remove it if
//    they do not. Its nodes are then free for others. If no heard member has the model, the Job
//    decides.
//  - Just after an outage no running process is removed, because its links may have been relayed.
//  - A minority of the members may remove the others only if the launcher does not hear those
//    either, or if they have not acted within the silence limit. After an outage it first gives
//    them time to return too. Members without the model count as a minority, and must also leave
//    the silent ones to the Job.
//  - A slot whose process differs or is convicted is set aside, unless it waits for its code to be
//    restored. A machine without other slots is then refused, as is a convicted one if the job
//    runs elsewhere too.
//  - Node 0 is the founder (core/membership.h). If it is lost or late, and has nothing that the
//    others need, one that is ready for that takes its place.
#pragma once

#include <map>
#include <set>

#include "hemiola/agent/node_process.h"
#include "hemiola/control/messages.h"
#include "hemiola/control/startup_message.h"
#include "hemiola/launcher/job_status.h"
#include "hemiola/launcher/results.h"

namespace hemiola::fleet {

class Roster {
 public:
  // A longer gap between a machine's heartbeats is an outage. After it, its links get this long.
  static constexpr Duration kOutage = seconds(2), kRecovery = seconds(5);
  // The processes of a machine count as suspended after this silence.
  static constexpr Duration kSuspension = seconds(10);
  static constexpr Duration kWaitForFounder = seconds(5);

  // A machine is given up after `silence_limit`.
  Roster(const SavedAttempt& saved, Duration silence_limit, Instant now);
  SavedAttempt to_save() const;

  // ---- Machines

  // `addresses` are those at which its gateway may be. Machines with a lower `order` get the lower
  // node numbers.
  void on_status(const Status& status, uint64_t channel, std::vector<std::string> addresses,
                 size_t order, Instant now);
  void on_heard(MachineId machine, Instant now);
  void on_proposal(const Proposal& proposal, Instant now);
  void refuse(MachineId machine, const std::string& problem, const std::string& advice = "");
  // The advice for a machine whose program fails or differs.
  void set_reminder(std::string text) { reminder_ = std::move(text); }
  // Its agent is known to have ended.
  void remove(MachineId machine);
  void update(Instant now);

  bool has(MachineId machine) const { return machines_.contains(machine); }
  bool is_connected(MachineId machine) const {
    return has(machine) && !is_silent(machines_.at(machine));
  }
  const Status& status_of(MachineId machine) const { return machines_.at(machine).status; }
  // Its MachineStatus::name, and the reverse. They return "" and 0 if there is no such machine.
  std::string label_of(MachineId machine) const;
  MachineId machine_labelled(const std::string& label) const;
  // With those that have gone lately, and without what only the leader knows.
  std::vector<MachineStatus> overview() const;
  // The process of the leader, if it is running.
  const ProcessState* leading_process() const;
  Orders orders_for(MachineId machine) const;
  std::vector<Orders::Process> process_orders_for(MachineId machine) const;  // a part of those
  Role role_of(MachineId machine) const;
  std::vector<std::string> take_notices() { return std::exchange(notices_, {}); }
  // The machines that were refused because they compute wrongly, with their labels.
  std::vector<std::pair<std::string, Status>> take_faulty() { return std::exchange(faulty_, {}); }
  // Of the machines that have left, or were refused. They are no longer in the roster.
  std::map<MachineId, Dismissal> take_dismissals() { return std::exchange(dismissals_, {}); }

  // ---- Attempts

  // The silent machines that may have newer work than the launcher, unless it hears a member that
  // has the model.
  struct UnheardWork {
    std::vector<MachineId> machines;
    Instant last_heard;     // any of them, or another member with the model
    Duration silence = {};  // since then, as far as it counts
  };
  UnheardWork unheard_work() const;
  // No member is awaited after a restart, and no machine is tested or uploads for the next attempt.
  bool is_settled() const;
  uint32_t slots() const;
  size_t machines() const { return usable_machines().size(); }
  // Whether a process of the saved attempt has been found, which is then taken over.
  bool can_take_over() const;
  // Gives all slots a node, and completes `common` accordingly. Deferred machines wait until the
  // job has begun, unless `min_nodes` needs them.
  void begin(uint64_t attempt, StartupMessage common, uint32_t max_nodes, uint32_t min_nodes = 1);
  const StartupMessage& common_startup() const { return common_; }
  uint32_t max_nodes() const { return max_nodes_; }
  const Membership& membership() const { return membership_; }
  MachineId leader() const { return leader_; }
  // Whether the others get the checkpoint or the data from it, so that they cannot begin alone.
  bool needs_node_0() const;
  // While this is set, no first membership is stored, so a failed start does not begin after all.
  void hold_begin(bool holds) { holds_begin_ = holds; }
  // While this is set, no process is started.
  void hold_starts(bool holds) { holds_starts_ = holds; }

  // Throws Error if there is no machine for the node.
  void start(StartupMessage startup);
  // At most one per node. One that has ended is listed until forget().
  std::vector<ProcessState> processes() const;
  void forget(uint32_t node);
  // Likewise, and its place is free for a new node.
  void vacate(uint32_t node) { processes_.erase(node), places_.erase(node); }
  // The user has taken this node out of the job, so its machine gets no other in its place.
  void retire(uint32_t node);
  // Likewise, because its processes fail.
  void set_aside(uint32_t node, const std::string& problem,
                 ErrorCode cause = ErrorCode::job_failed);
  // Asks all processes to end the job. Machines that leave are no longer dismissed, because a
  // scheduler that has signalled all tasks may kill the launcher when the first one exits.
  void stop(int signal);
  Orders::Process& orders_for_node(uint32_t node) { return processes_.at(node).orders; }
  void request(uint32_t node, NodeProcess::Request what) {
    orders_for_node(node).request = static_cast<char>(what);
  }
  // The nodes of the machines that have come and gone since the last call.
  std::vector<uint32_t> take_added_nodes();
  std::vector<uint32_t> take_removed_nodes() { return std::exchange(removed_nodes_, {}); }

  // Whether a stop is held up by members out of reach. They may still be training, or hold unsaved
  // work, so they stay in to_save().
  bool has_failed_to_stop() const;
  bool is_collecting() const;
  bool hears_upload() const;  // of any machine that answers
  // Whether the leader's machine has reported its end, and its files have arrived.
  bool has_results() const { return has_results_; }
  // Whether an earlier leader of this attempt may have written results on a disk of its own. After
  // a takeover, that holds whenever the membership has ever changed.
  bool has_replaced_remote_leader() const { return has_replaced_remote_leader_; }
  bool has_ended_gracefully() const { return has_ended_gracefully_; }  // any member
  bool hears_most_members() const;
  // Whether the machine of a process in the last membership has left or was given up.
  bool has_lost_member() const;
  // Whether such a process has ended, and its agent has not said how.
  bool has_unseen_end() const { return has_unseen_end_; }
  // Whether the founder's machine is gone, and the job has not come as far as a membership.
  bool has_lost_founder() const { return membership_.nodes() == 0 && !has_founder_; }
  // The machines whose program has kept this attempt from beginning, by failing or by not joining
  // in time, provided that another can begin the next.
  std::vector<MachineId> unready_machines() const;
  void defer(MachineId machine) { machines_.at(machine).is_deferred = true; }
  // Whether a program has failed on some machines, although it has worked elsewhere.
  bool has_broken_machines() const;
  void refuse_broken_machines();

 private:
  struct Machine {
    Status status;
    Orders::Peer peer;
    size_t order = 0;
    Instant last_heard;
    bool is_admitted = false;
    bool is_deferred = false;  // it is added only when the job has begun
    std::string label = {};
    bool is_dismissed = false;  // it has left to wait as a standby, and was no member since
    bool has_member = false;    // in the last membership, even if that process has ended since
  };
  struct Process {
    MachineId machine = 0;
    ProcessState state;
    Orders::Process orders;
    std::optional<Instant> can_found_since = {};
  };

  void give_label(Machine& machine);
  MachineStatus describe(const Machine& machine) const;
  bool has_waited() const { return hears_until_ - hears_since_ >= silence_limit_; }
  bool is_heard(const Machine& machine) const;
  bool is_silent(const Machine& machine) const;
  std::vector<const Machine*> usable_machines() const;
  uint32_t nodes_on(MachineId machine) const;
  bool is_member(const Process& process) const;
  bool runs_member(MachineId machine) const;
  bool has_model(const Process& process) const;
  bool hears_model() const;
  bool may_have_work(const Machine& machine) const;
  Duration silence_since(Instant last_heard) const;
  bool was_evicted(const Machine& machine) const;
  // Places the free nodes below `end`.
  std::vector<uint32_t> place_nodes(std::vector<const Machine*> machines, uint32_t end);
  bool is_taken(const Slot& slot) const;
  Slot free_slot_on(MachineId machine) const;
  bool keeps_model(const Membership& next) const;
  bool evicts_majority(const Membership& next, Instant now) const;
  void on_outage_end(MachineId machine, Instant now);
  void take_states(const Status& status);
  void set_leader(uint64_t instance);
  bool misses_its_order(const Process& process) const;
  bool holds_up_stop(const Process& process) const;
  void admit_if_tested(Machine& machine);
  void note_refusal(MachineId machine, const std::string& problem);
  bool has_own_code(MachineId machine) const {
    return has(machine) && !status_of(machine).sees_run_folder;
  }
  bool defer_if_it_differs_at_restart(const Process& process);
  void exclude_if_told(const Process& process);
  bool is_starting(const Process& process) const;
  void choose_founder();
  Membership started_processes() const;
  void release_nodes(MachineId machine);

  const Duration silence_limit_;
  Instant now_;
  Instant hears_since_, hears_until_;  // some machine has been heard all the time in between
  Instant model_heard_at_;
  Instant recovers_since_, recovered_at_;  // from the latest series of outages
  Instant awaits_returns_until_;  // of the other machines that the same outage may have hit
  std::map<MachineId, Machine> machines_;
  std::vector<MachineStatus> gone_;  // the latest ones
  std::vector<std::string> notices_;
  std::vector<Orders::Refusal> refusals_;  // the latest of each machine, in all attempts
  std::map<MachineId, std::string> labels_of_refused_;  // only its successor gets such a label
  std::string reminder_;
  std::vector<std::pair<std::string, Status>> faulty_;
  std::set<std::string> different_;  // the machines that were refused for that, by name
  std::map<MachineId, Dismissal> dismissals_;

  uint64_t attempt_ = 0;
  StartupMessage common_;
  uint32_t max_nodes_ = 0;
  Membership membership_;
  uint32_t founder_ = 0;
  bool has_founder_ = true;
  std::optional<Instant> minority_since_;  // its first proposal under this membership
  bool holds_starts_ = false, holds_begin_ = false, is_stopping_ = false,
       has_ended_gracefully_ = false;
  bool has_run_before_ = false, has_unseen_end_ = false;
  std::map<MachineId, std::string> failed_starts_;
  std::set<MachineId> good_starts_;
  MachineId unready_node_0_ = 0;  // its machine, if its last process has ended before it was ready
  // By node. A node keeps its place from one process to the next.
  std::map<uint32_t, Slot> places_;
  std::set<Slot> retired_;  // also in later attempts, until the user starts a node there
  std::map<uint32_t, Process> processes_;
  std::vector<uint32_t> removed_nodes_;

  MachineId leader_ = 0;
  std::set<MachineId> leaders_;  // of this attempt
  uint64_t leading_instance_ = 0;
  bool awaits_leaders_end_ = false;  // it is known to have run, and its end has not been reported
  bool has_results_ = true;
  bool has_replaced_remote_leader_ = false;
};

}  // namespace hemiola::fleet
