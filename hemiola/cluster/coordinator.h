// The decisions that need a single authority: who is a member, when training starts, and why the
// job ends. The coordinator runs on the leader, or on the founder before there is a membership. It
// talks to all nodes by messages, including its own. Its phases are:
//
//   gathering   waits for the first nodes to get ready (membership/start_gate.h)
//   connecting  a membership is in force; waits until every node is ready
//   running     the workers train; each new membership leads back to connecting
//   ending      the other nodes have been told why the job ends; waits for their confirmations
//   over        the leader's node is told last, so that nobody takes its exit for a failure
//
// A node that asks to leave is listed as leaving in the next membership, and may exit when the
// members no longer need its state. In a graceful shutdown, workers get no more blocks but finish
// the ones they have.
//
// Invariants: there is one membership per generation. Training does not start before all nodes are
// ready. The job ends once, for one reason.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/membership/membership_planner.h"
#include "hemiola/cluster/membership/start_gate.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/work/work_coordinator.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class Coordinator {
 public:
  // Both arguments must outlive this.
  Coordinator(const ClusterOptions& options, Accounts& accounts)
      : options_(options),
        accounts_(accounts),
        standbys_(options, membership_, accounts),
        planner_(options, membership_, standbys_),
        gate_(options, planner_),
        work_(options, membership_) {}
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  // Begins to gather the nodes of a job that has no membership yet.
  void begin(Instant now) { phase_since_ = now; }
  // The launcher has started other processes than before.
  void expect(std::vector<Member> started, Instant now, Outbox& out);
  // Whether others may begin the job if this node cannot.
  bool may_begin_without(NodeId node) const { return gate_.has_other_machine(node); }
  // Call this when a membership whose first member is this node takes effect. The job has run for
  // `elapsed`. `changed_at` is when this node learnt of the change, before it stopped its workers.
  void lead(const Membership& membership, Duration elapsed, Instant changed_at, Instant now,
            Outbox& out);
  // Call this when all more senior nodes have failed. exclude() must follow.
  void take_over(const Membership& membership, Duration elapsed, Instant now);
  // Call this when a roll call begins or finds no quorum. Nothing is proposed until exclude(), so
  // that a minority cannot gain a quorum by admitting new nodes or by timing out old ones.
  void hold_membership() { planner_.set_held(true); }
  // Takes the result of a roll call: the nodes to remove, and why. This node may be among them. The
  // result replaces earlier ones that are not yet part of a stored membership.
  void exclude(const std::map<NodeId, std::string>& nodes, Instant now, Outbox& out);
  // Proposes a membership with the same members. Does nothing while the job is ending, the
  // membership is held, or another change is under way, so the caller must repeat it.
  void rebalance(Instant now, Outbox& out);
  // This node's workers have started, possibly at the command of an earlier leader.
  void work_has_begun() { membership_.begun = true; }

  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_up(NodeId node) { disconnected_.erase(node); }
  void on_lost(NodeId node, const std::string& why, Instant now, Outbox& out);
  void on_failed(const Failed& failed, NodeId from, Instant now, Outbox& out);
  // Called about once per heartbeat period. `all_heard` is the oldest of the members' latest
  // heartbeats; the default is `now`.
  void on_tick(Instant now, Outbox& out, std::optional<Instant> all_heard = {});
  // The plan comes from a worker of this node. No block of the pass is assigned before this call.
  void on_plan(uint32_t pass, std::shared_ptr<const BlockPlan> plan, Instant now, Outbox& out);
  void on_blocks_done(const BlocksDone& done, Instant now, Outbox& out) {
    work_.on_blocks_done(done, now, out);
  }
  void note_awaited_sum(NodeId node, std::optional<uint32_t> round) {
    work_.note_awaited_sum(node, round);
  }
  void note_silent(std::set<NodeId> nodes) { planner_.set_silent(std::move(nodes)); }
  void pause() { work_.pause(); }
  bool has_node_to_admit() const { return planner_.has_node_to_admit(); }
  bool has_waiting_node() const { return planner_.has_node_to_admit(true); }
  bool is_admitting() const { return planner_.is_admitting(); }
  bool awaits_store() const { return planner_.is_pending(); }
  void admit(Instant now, Outbox& out);

  void note_training(uint32_t pass) { work_.note_training(pass); }  // before on_plan()
  void on_step(const StepSample& step, Instant now) {
    accounts_.on_step(step);
    standbys_.on_step(step, now);
  }
  // Call it after on_tick(). Returns the machines' standings, unless there was nothing to judge.
  std::vector<standbys::Standing> judge_machines(standbys::StateSize state, bool will_rebalance,
                                                 Instant now, Outbox& out);

  void set_catch_up(CatchUp catch_up) { catch_up_ = std::move(catch_up); }
  bool have_all_caught_up() const {
    return catch_up_.without_model.empty() && !catch_up_.has_late_members;
  }
  // Nodes that leave or are dismissed wait until this has moved the rows that only they hold.
  using Drainer = std::function<Drain(std::span<const NodeId>)>;
  void drain_with(Drainer drain) { drain_ = std::move(drain); }

  bool is_shutting_down() const { return !shutdown_reason_.empty(); }
  bool is_ending() const { return phase_ == Phase::ending || phase_ == Phase::over; }
  // The lowest id among the members that are to be removed in the next membership.
  std::optional<NodeId> first_removed() const;
  // True if the node is not a member, or is left out of the next membership. Always false while
  // gathering, and in a job that does not continue after failures.
  bool has_removed(NodeId node) const;
  bool wants_to_join(NodeId node) const { return planner_.joining().contains(node); }
  // Returns what the leader adds to its heartbeats.
  Heartbeat status(Instant now) const;
  Duration elapsed(Instant now) const { return work_.elapsed(now); }

 private:
  enum class Phase : uint8_t { gathering, connecting, running, ending, over };
  // `retryable` is a failure of machines or links, so a restarted job may succeed.
  enum class Result : uint8_t { succeeded, failed, retryable };

  // A failure before all nodes have asked to join. The job waits briefly, to tell them why it ends.
  struct EarlyFailure {
    NodeId from;
    std::string reason;
    Instant since;
    ErrorCode code;
  };

  // Messages, and the start and end of work: coordinator.cc.
  // on_member_message() returns false if the message is invalid.
  bool on_member_message(const Envelope& message, Instant now, Outbox& out);
  // Compares those that are ready with this node, and removes those that differ.
  void refuse_different_members(NodeId last_ready, Instant now, Outbox& out);
  // The message that refuses that process, if it differs. It takes this node's Ready to know.
  std::optional<End> refusal_of(const Member& member, const DataFingerprint& data, Outbox& out);
  void on_other_data(NodeId node, const std::string& error, Instant now, Outbox& out);
  void on_ready(NodeId from, const Ready& ready, Instant now, Outbox& out);
  void send_start(Instant now, Outbox& out);
  void on_finished(NodeId from, WorkerId worker, Instant now, Outbox& out);
  void shut_down_gracefully(const std::string& reason, Outbox& out);
  void end(Result result, const std::string& reason, Instant now, Outbox& out,
           ErrorCode code = ErrorCode::job_failed);
  void on_end_confirmed(NodeId node, Outbox& out);
  void end_own_node(Outbox& out);
  bool owns(NodeId node, WorkerId worker) const;

  // Joining, leaving and removal: coordinator_members.cc.
  void on_join(NodeId from, const Join& join, Instant now, Outbox& out);
  void on_ask_leave(NodeId from, const AskLeave& ask, Instant now, Outbox& out);
  // If the job cannot continue without the node, it ends with the result `otherwise`.
  void remove(NodeId node, const std::string& reason, Instant now, Outbox& out,
              Result otherwise = Result::retryable, ErrorCode code = ErrorCode::job_failed);
  void propose_membership(Instant now, Outbox& out);
  void propose_first_membership(Instant now, Outbox& out);
  // False if new nodes would be left alone without the model.
  bool can_spare(std::span<const NodeId> nodes) const;
  void end_after_removal(size_t remaining, Instant now, Outbox& out);
  void let_hung_node_leave(NodeId node, Instant now, Outbox& out);
  void let_nodes_leave(Instant all_heard, Instant now, Outbox& out);
  void end_after_early_failure(Instant now, Outbox& out);
  // What the job is waiting for, as text. Empty if nothing.
  std::string awaited() const;
  // Logs that once, when it has been the same for ClusterOptions::log_wait.
  void log_long_wait(std::string awaited, Instant now, Outbox& out);
  std::vector<NodeId> unready() const;

  const ClusterOptions& options_;
  Accounts& accounts_;
  Membership membership_;
  standbys::Standbys standbys_;
  MembershipPlanner planner_;
  StartGate gate_;
  WorkCoordinator work_;

  Phase phase_ = Phase::gathering;
  Instant phase_since_;
  std::string awaited_;
  std::optional<Instant> awaited_since_;  // empty once that wait is logged
  // Time before this does not count towards the timeout for getting ready, because the membership
  // was about to change.
  Instant excused_until_;
  std::optional<EarlyFailure> early_failure_;

  std::map<NodeId, DataFingerprint> ready_;
  std::set<uint64_t> warned_of_;   // the instances of processes that differ
  std::set<NodeId> need_leavers_;  // nodes that still fetch state from the leaving nodes

  CatchUp catch_up_;
  Drainer drain_ = [](auto) { return Drain::complete; };
  std::vector<NodeId> dismissed_;  // they are being drained
  bool has_logged_full_ = false, has_logged_absence_ = false;
  std::string shutdown_reason_;  // why the job ends early; empty if it does not
  // How the job ends if too few nodes are left.
  struct Removal {
    std::string reason = "the leader was lost";
    Result result = Result::retryable;
    ErrorCode code = ErrorCode::job_failed;
  } last_removal_;
  Bytes end_message_;
  std::set<NodeId> disconnected_;  // members that cannot be told of the end
  std::set<NodeId> unconfirmed_;   // nodes that have been told, and have not confirmed it
};

}  // namespace hemiola
