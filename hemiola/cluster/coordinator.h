// The coordinator makes the decisions that need a single authority: who is a member, when training
// starts, and why the job ends. The *membership* is the ordered list of the job's nodes, and each
// new one has a higher number, its *generation*. The coordinator runs in the process of the
// *leader*, which is the first member. Before there is a membership, it runs on node 0.
//
// It talks to all nodes by messages, including its own node. It leaves the choice of the next
// membership to MembershipPlanner, and the distribution of training data among the workers to
// WorkCoordinator. Its methods append the messages that they send to `out`. A new membership takes
// effect when it has been *stored* by the service that keeps the job's current membership, or by
// the leader itself if the job has no such service. The coordinator goes through these phases:
//
//   gathering   waits until all of the job's initial nodes have asked to join
//   connecting  a membership is in force; waits until every node has reported that it is *ready*:
//               it has the connections that it needs, and its part of the model
//   running     the workers train; each new membership leads back to connecting
//   ending      the other nodes have been told why the job ends; waits for their confirmations
//   over        the leader's node is told last, so that nobody takes its exit for a failure
//
// A node asks the leader to let it leave when it gets SIGTERM or the user has run `hemiola leave`.
// It is then listed as leaving in the next membership, and may exit when the members no longer need
// its *state*, such as the parameters that it holds. A job that is asked to end early, or cannot
// continue without a node that has got SIGTERM, shuts down gracefully: its workers get no more
// blocks (parts of the training data), but finish the ones they have.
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

#include "hemiola/cluster/membership_planner.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/work_coordinator.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class Coordinator {
 public:
  // `options` are those of the node on which it runs. They must outlive it.
  explicit Coordinator(const ClusterOptions& options)
      : options_(options), planner_(options, membership_), work_(options, membership_) {}
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;

  // Begins to gather the nodes of a job that has no membership yet.
  void begin(Instant now) { phase_since_ = now; }
  // Call this when a membership whose first member is this node takes effect. The job has run for
  // `elapsed`. `changed_at` is when this node learnt of the change, before it stopped its workers.
  void lead(const Membership& membership, Duration elapsed, Instant changed_at, Instant now,
            Outbox& out);
  // All nodes that precede this one in the membership have failed, so it becomes the leader.
  // exclude() must follow.
  void take_over(const Membership& membership, Duration elapsed, Instant now);
  // When links between nodes fail, a *roll call* asks all members which of their links work
  // (roll_call.h). Call this when a roll call begins. Also call it if the nodes that the roll call
  // would keep lack a quorum, which is at least half of the members, not counting those whose
  // processes are known to have ended. No membership is proposed until exclude() is called, because
  // a minority must not gain a quorum by admitting new nodes or by removing old ones after a
  // timeout.
  void hold_membership() { planner_.set_held(true); }
  // Takes the result of a roll call: the nodes to remove, and why. This node may be among them. The
  // result replaces earlier ones that are not yet part of a stored membership.
  void exclude(const std::map<NodeId, std::string>& nodes, Instant now, Outbox& out);
  // Proposes a membership with the same members, so that the model's parameters can be
  // redistributed among the nodes. Does nothing if the job is ending, another change is under way,
  // or hold_membership() is in effect. A change lasts until the workers resume and no member needs
  // the state of a leaving node. The caller repeats the call until the membership changes.
  void rebalance(Instant now, Outbox& out);
  // Ends the job because machines or links have failed. `reason` describes the error for people,
  // and `code` classifies it for programs.
  void give_up(const std::string& reason, Instant now, Outbox& out,
               ErrorCode code = ErrorCode::job_failed);
  // Notes that training has begun, because this node's workers have started. The command to start
  // may have come from an earlier leader that this node considered failed, so the coordinator may
  // not know of it.
  void work_has_begun() { membership_.begun = true; }

  // Takes a message that a node has sent to the leader (messages.h).
  void on_message(const Envelope& message, Instant now, Outbox& out);
  // The connection to a node has been established, or lost.
  void on_up(NodeId node) { disconnected_.erase(node); }
  void on_lost(NodeId node, const std::string& why, Instant now, Outbox& out);
  // Handles a failure that the node `from` has noticed, such as a worker's error, a broken link or
  // an invalid message.
  void on_failed(const Failed& failed, NodeId from, Instant now, Outbox& out);
  // Called about once per heartbeat period. `loading`: the nodes that are still loading their data.
  // `all_heard` is the oldest of the members' latest heartbeats, so every member is known to have
  // been alive then; the default is `now`.
  void on_tick(Instant now, Outbox& out, const std::set<NodeId>& loading = {},
               std::optional<Instant> all_heard = {});
  // Learns from a worker of this node how the data of a *pass* are divided into blocks. A pass is
  // one loop over all blocks, such as the training or the evaluation of an epoch. No worker gets a
  // block of that pass before this call.
  void on_plan(uint32_t pass, std::shared_ptr<const BlockPlan> plan, Instant now, Outbox& out);
  // Takes a node's report of the blocks that its workers have finished.
  void on_blocks_done(const BlocksDone& done, Instant now, Outbox& out) {
    work_.on_blocks_done(done, now, out);
  }
  // Notes from a node's heartbeat for which all-reduce its workers are waiting, if any. `round` is
  // the sequence number of that all-reduce.
  void note_awaited_sum(NodeId node, std::optional<uint32_t> round) {
    work_.note_awaited_sum(node, round);
  }
  // Interrupts the pass, for example for a checkpoint: no blocks are assigned until all workers
  // have finished those that they hold and met in the all-reduce that normally ends a pass. The
  // pass can then continue. A worker of this node requests it with NextBlock::requests_pause
  // (calls.h).
  void pause() { work_.pause(); }

  // While this is set, nodes that ask to leave have to wait.
  void defer_departures(bool defers) { defers_departures_ = defers; }

  bool is_shutting_down() const { return !shutdown_reason_.empty(); }
  bool is_ending() const { return phase_ == Phase::ending || phase_ == Phase::over; }
  // The lowest id among the members that are to be removed in the next membership.
  std::optional<NodeId> first_removed() const;
  // True if the node is not a member, or is left out of the next membership. Always false while
  // gathering, and in a job that does not continue after failures.
  bool has_removed(NodeId node) const;
  // True if the node has asked to join, and is not a member yet.
  bool wants_to_join(NodeId node) const { return planner_.joining().contains(node); }
  // Returns what the leader adds to its heartbeats: descriptions of the nodes or workers that
  // others are waiting for, whether the job is shutting down, and how long it has run.
  Heartbeat waits(Instant now) const;
  Duration elapsed(Instant now) const { return work_.elapsed(now); }

 private:
  enum class Phase : uint8_t { gathering, connecting, running, ending, over };
  // How the job ends. `retryable` is a failure of machines or links, so a restarted job may
  // succeed.
  enum class Result : uint8_t { succeeded, failed, retryable };

  // A node has failed while others have not yet asked to join. The job waits up to 5 seconds for
  // them, so that it can tell them why it ends.
  struct EarlyFailure {
    NodeId from;
    std::string reason;
    Instant since;
    ErrorCode code;
  };

  // Messages, and the start and end of work: coordinator.cc.
  // on_member_message() returns false if the message is invalid.
  bool on_member_message(const Envelope& message, Instant now, Outbox& out);
  void on_ready(NodeId from, const Ready& ready, Instant now, Outbox& out);
  void send_start(Instant now, Outbox& out);
  void on_finished(NodeId from, WorkerId worker, Instant now, Outbox& out);
  void shut_down_gracefully(const std::string& reason, Outbox& out);
  void end(Result result, const std::string& reason, Instant now, Outbox& out,
           ErrorCode code = ErrorCode::job_failed);
  void on_end_confirmed(NodeId node, Outbox& out);
  void end_own_node(Outbox& out);
  // Whether the worker runs on that node.
  bool owns(NodeId node, WorkerId worker) const;

  // Joining, leaving and removal: coordinator_members.cc.
  void on_join(NodeId from, const Join& join, Instant now, Outbox& out);
  void on_ask_leave(NodeId from, const AskLeave& ask, Instant now, Outbox& out);
  // Removes a node. If the job cannot continue without it, the job ends with the result
  // `otherwise`.
  void remove(NodeId node, const std::string& reason, Instant now, Outbox& out,
              Result otherwise = Result::retryable, ErrorCode code = ErrorCode::job_failed);
  void propose_membership(Instant now, Outbox& out);
  // Before nodes may leave, every member must have sent a heartbeat since the earliest request to
  // leave, so that no state is handed to a node that has failed. `all_heard` is as in on_tick().
  void let_nodes_leave(Instant all_heard, Instant now, Outbox& out);
  void end_after_early_failure(Instant now, Outbox& out);
  // These two periodically log the nodes for which the job waits; see absent() and unready().
  void log_absent(Instant now, Outbox& out);
  void log_unready(const std::set<NodeId>& loading, Instant now, Outbox& out);
  // The initial nodes that have not asked to join yet.
  std::vector<NodeId> absent() const;
  std::vector<NodeId> unready() const;

  const ClusterOptions& options_;
  Membership membership_;
  MembershipPlanner planner_;
  WorkCoordinator work_;

  Phase phase_ = Phase::gathering;
  Instant phase_since_;
  Duration logged_wait_;  // how long this phase had lasted when waiting was last logged
  // Time before this does not count towards the timeout for getting ready, because a member was
  // still loading its data or the membership was about to change.
  Instant excused_until_;
  std::optional<EarlyFailure> early_failure_;

  std::map<NodeId, DataFingerprint> ready_;  // the nodes that are ready, and their data's hashes
  std::set<NodeId> need_leavers_;            // nodes that still fetch state from the leaving nodes

  bool defers_departures_ = false;
  std::string shutdown_reason_;  // why the job ends early; empty if it does not
  // The encoded message that tells the nodes why the job ends.
  Bytes end_message_;
  std::set<NodeId> disconnected_;  // members that cannot be told of the end
  std::set<NodeId> unconfirmed_;   // nodes that have been told, and have not confirmed it
};

}  // namespace hemiola
