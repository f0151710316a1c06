// The cluster state machine of one node joins the job, connects to the other nodes, exchanges
// heartbeats and serves its workers' calls. On the leader it also hosts the Coordinator. The driver
// starts it with a timer event whose tag is 0, and it emits these notices:
//
//   MembershipChanged -> Connected -> JobStarted -> JobOver
//          ^                               |  (when the membership changes)
//          |                               v
//          +-------------------------- StopWorkers
//
// Connected means that messages can be sent to all members, and JobStarted that all are ready. The
// driver answers StopWorkers with WorkersStopped. Workers may post calls between JobStarted and
// StopWorkers or JobOver. Only Fail may come at any time; with kNoWorker it concerns the whole
// node. JobOver is emitted once, and no call is read or completed after it.
//
// A node becomes a member only after its Prepared event, so that members never wait for its data.
//
// If the job survives failures, a roll call decides which nodes to remove. Otherwise a broken
// connection ends the job once it has a membership.
//
// After the notice RebalanceReady, the leader proposes a membership with the same members. That is
// never urgent, so it waits out other changes, a shutdown and an outage of the membership store.
// Any new membership cancels it.
//
// The leader decides why a job ends, so that all nodes give the same reason. The others report what
// they observe and wait up to ClusterOptions::end_wait. A node ends on its own if no answer comes,
// if it has been removed, if the job stays blocked for too long, or if it has lost the leader and
// no member can take over, which requires a membership store.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/cluster/coordinator.h"
#include "hemiola/cluster/failures/disk_detector.h"
#include "hemiola/cluster/failures/failure_detector.h"
#include "hemiola/cluster/failures/heartbeat_plan.h"
#include "hemiola/cluster/failures/link_monitor.h"
#include "hemiola/cluster/membership/store_monitor.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/node_status.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/peer_connections.h"
#include "hemiola/cluster/standbys/link_probe.h"
#include "hemiola/cluster/work/sum_tree.h"
#include "hemiola/cluster/work/worker_calls.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// The job is blocked: members have failed and cannot be removed, because the membership store does
// not answer or because fewer than half of the members can be reached.
struct BlockedJob {
  Membership membership;     // under which the workers run
  std::vector<bool> lost;    // by position in the membership
  ProgressLog progress_log;  // the finished work when the job became blocked, a few seconds ago
};

// How the state machine looks at the rest of its node. All are called in the event loop.
struct NodeLink {
  // The node has joined a running job and has no complete copy of its part of the model yet.
  std::function<bool()> lacks_model = [] { return false; };
  // Parts of the model are spread over the members.
  std::function<bool()> spreads_rows = [] { return true; };
  // The node is being sent the model, and has nothing that the others lack.
  std::function<bool()> only_receives = [] { return false; };
  std::function<std::vector<WorkerSample>()> workers = [] { return std::vector<WorkerSample>(); };
  std::function<uint64_t()> oldest_disk_call = [] { return 0; };  // see DiskCalls
  std::function<void(const JobOver&)> on_end = [](auto&) {};
  std::function<standbys::StateSize()> state_size = [] { return standbys::StateSize(); };
  // On the leader. It is asked again and again while these members want to leave.
  Coordinator::Drainer drain = [](auto) { return Drain::complete; };
  // On the leader, with each heartbeat at which machines were judged.
  std::function<void(std::vector<standbys::Standing>)> on_standings = [](auto) {};
  // On the leader, with each heartbeat at which it keeps the accounts.
  std::function<void(std::vector<HoldUp>)> on_hold_ups = [](auto) {};
};

class ClusterStateMachine : public StateMachine {
 public:
  // Throws Error if the options are invalid.
  explicit ClusterStateMachine(ClusterOptions options);

  void on(Event& event, Instant now, Outbox& out) override;

  // On the leader: whether the job is asked to stop, or a node waits for AdmitNodes. Any thread may
  // read it.
  const std::atomic<bool>& wants_pause() const { return wants_pause_; }

  // Any thread may read these too.
  const std::atomic<bool>& is_cut_off_from_store() const { return is_cut_off_from_store_; }
  const std::atomic<bool>& has_hung_disk() const { return has_hung_disk_; }

  // The following may be called from the node's event loop, between two events.

  // Returns a value once for each time that the job has been blocked for 3 seconds during training.
  std::optional<BlockedJob> take_blocked_job() { return std::exchange(blocked_job_, std::nullopt); }
  // The allowance depends on the size of the model, and so is not known at first.
  void set_busy_allowance(Duration time) { options_.busy_allowance = time; }
  void set_replacement_time(Duration time) { options_.replacement_time = time; }
  // On the leader: whether the job has been asked to stop.
  bool is_shutting_down() const { return coordinates() && coordinator_->is_shutting_down(); }
  void set_catch_up(CatchUp catch_up) {
    if (coordinates()) coordinator_->set_catch_up(std::move(catch_up));
  }
  // Call this in each generation, before the node is ready. All members then learn of it with the
  // progress log, even if this node leaves.
  void record_conclusion(Concluded how) { calls_.record_conclusion(how); }
  void link_to(NodeLink node) { node_ = std::move(node); }
  // Call it before the first event, if the leader will call on_step().
  void expect_steps() { options_.has_steps = true; }
  void on_step(const StepSample& step, Instant now) {
    if (coordinates()) coordinator_->on_step(step, now);
  }
  void admit_only_on_request() { options_.admits_on_request = true; }
  // This is known only when the program has declared its tables. Call it before the first event.
  void set_needs_every_update(bool needs) { options_.needs_every_update = needs; }
  // Sets DataFingerprint::declarations. Call it before the event Prepared, from any thread.
  void set_declarations(std::string text) { declarations_ = std::move(text); }
  // End::expected_code, once the job is over for this node.
  const Fingerprints& expected_code() const { return expected_code_; }
  // Call this before the first event or, if ClusterOptions::state_machines is not 0, from
  // NodeCore::on_renew. REQUIRES: this node has not sent Ready under the current membership.
  void resume_from(ProgressLog log) { calls_.resume_from(std::move(log)); }

 protected:
  // Warns that the program may hang.
  virtual void report_stall(const std::string& line, Outbox& out) { out.log(Level::warning, line); }
  // This node's machine does not take part, for that reason.
  virtual void report_standby(const std::string&) {}
  // See Join. The store repeats the membership when this changes, so a standby asks again.
  virtual uint32_t restored_routes() const { return 0; }
  // The job is over for this node, and its hung program will never notice that.
  virtual void abandon_program(const JobOver&) {}

 private:
  // The node is `idle` before the first event, `joining` until it is in a membership, and
  // `connecting` until work starts under that membership. It is `stopping_workers` before it adopts
  // a new membership.
  enum class Phase : uint8_t { idle, joining, connecting, running, stopping_workers, over };
  enum class Tag : uint64_t { begin = 0, tick = 1, dial = 2, end_wait = 3 };

  struct Joining {
    NodeId leader{0};  // the presumed leader, used until this node has a membership
    std::string leader_address;
    bool requested = false;
    bool is_loading_data = false;
    bool is_standby = false;
    Instant waiting_since;  // to be admitted
    Instant prepared_at;    // if it has loaded its data since then
    bool is_wait_logged = false;
    Duration waits_for_others;  // see Join
    size_t members = 0;         // of the job that it wants to join, as the store has them
  };
  // How far this node has come towards starting work under the current membership.
  struct Readiness {
    bool connected = false;       // Connected has been emitted
    uint32_t state_machines = 0;  // how many of the node's other state machines are ready for work
    Ready message;
    bool sent = false;
  };
  // On the leader, under the current membership.
  struct Rebalancing {
    bool is_expected = false;  // large tables are being copied
    bool wanted = false;       // RebalanceReady has arrived
    // The number of open DeferRebalancing periods.
    int deferrals = 0;
  };
  // A failure that is waiting to be reported to the leader, or for the leader's answer. At the
  // deadline this node stops waiting: it reports the failure or, if it has done so already, shuts
  // down with the failure as the reason.
  struct PendingFailure {
    Failed failed;
    Instant deadline;
  };
  struct Blocked {
    Instant since;
    std::optional<ProgressLog> log;  // as it was at `since`, until it is moved into a BlockedJob
  };

  // Events, timers and heartbeats: state_machine.cc.
  void on_timer(uint64_t tag, Instant now, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  // These three return false if the message is invalid.
  bool on_leader_message(const Envelope& message, Instant now, Outbox& out);
  bool on_part_of_child(const Envelope& message, Instant now, Outbox& out);
  bool on_sum(const Envelope& message, Outbox& out);
  void report_link(const std::optional<LinkMeasured>& measured, Outbox& out);
  void add_to_sum(ReducePart part, Instant now, Outbox& out);
  void on_heartbeat(NodeId from, Generation generation, Heartbeat heartbeat, Instant now,
                    Outbox& out);
  void on_call(ClusterCall& call, Instant now, Outbox& out);
  void on_peer_up(NodeId peer, Instant now, Outbox& out);
  void on_peer_lost(const PeerLost& lost, Instant now, Outbox& out);
  void on_dial_failed(const PeerLost& lost, Instant now, Outbox& out);
  void on_notice(const Notice& notice, Instant now, Outbox& out);
  void begin(Instant now, Outbox& out);
  void tick(Instant now, Outbox& out);
  Heartbeat next_heartbeat(Instant now);
  // Whether this node now exchanges heartbeats with all others (heartbeat_plan.h).
  bool is_on_alert(Instant now) const;
  // Tells the failure detector from whom to expect heartbeats, and returns those peers.
  std::vector<NodeId> choose_heartbeat_peers(Instant now);
  void keep_accounts(Instant now);
  void send_heartbeats(Instant now, Outbox& out);
  void check_silent_peers(Instant now, Outbox& out);
  // What one node notices, most others notice too. So only the most senior member that this node
  // hears warns, unless the trouble is with a `peer` that the leader hears well.
  Level level_of_trouble(std::optional<NodeId> peer, Instant now) const;

  // Joining, and changes of the membership: state_machine_membership.cc.
  void join_through(NodeId leader, const std::string& address, Instant now, Outbox& out);
  // Dials the leader again if it has been silent for ClusterOptions::join_timeout.
  void redial_leader_if_gone(Instant now, Outbox& out);
  void send_join(Outbox& out);
  void log_wait_to_join(Instant now, Outbox& out);
  void on_prepared(const Prepared& prepared, Instant now, Outbox& out);
  void on_membership(Membership membership, Instant now, Outbox& out);
  void adopt(Membership membership, Instant now, Outbox& out);
  void connect_to_members(Instant now, Outbox& out);
  void open_link(NodeId peer, Instant now, Outbox& out);
  void open_all_links(Instant now, Outbox& out);
  void send_ready_if_due(Outbox& out);
  void start(const Start& start, Instant now, Outbox& out);
  void rebalance_if_due(Instant now, Outbox& out);
  void on_stored(const Membership& membership, Instant now, Outbox& out);
  void form_first_membership(std::vector<Member> started, Instant now, Outbox& out);
  void restore_membership(Generation stored, Outbox& out);
  // The member that passes on the proposals of this node, if it is cut off from the store.
  std::optional<NodeId> relay_to_store() const;
  bool can_store() const { return !store_.unreachable_since() || relay_to_store(); }
  // Returns false if the message is invalid.
  bool on_relayed_membership(const Envelope& message, Instant now, Outbox& out);

  // Failed links in a job that survives failures: state_machine_failures.cc.
  // Whether the job survives failures, has a membership and has not ended.
  bool tracks_members() const;
  void on_member_lost(NodeId peer, MemberLinks::Cause cause, const std::string& why, Instant now,
                      Outbox& out);
  // Dials the member, unless it is connected or is being dialled already.
  void redial_member(NodeId peer, Instant now, Outbox& out);
  void on_link_report(NodeId from, Generation generation, const Heartbeat& heartbeat, Instant now,
                      Outbox& out);
  // Reacts to any change in the state of the links: reports it, or begins, continues or ends a roll
  // call.
  void review_links(Instant now, Outbox& out);
  void announce_links(std::set<NodeId> changed, Instant now, Outbox& out);
  void end_roll_call(Instant now, Outbox& out);
  Holding holding() const;
  void act_on_roll_call(const Survivors& survivors, const LinkReport& own, Instant now,
                        Outbox& out);
  std::string why_blocked(Instant now) const;
  void wait_while_blocked(Instant now, Outbox& out);

  // Leaving, and the end of the job: state_machine_end.cc.
  void report_failure(Failed failed, Instant now, Outbox& out);
  void report_load_failure(Instant now, Outbox& out);
  bool others_can_continue() const;
  JobOver outcome_of(const Failed& cause, bool others_continue) const;
  bool may_end(NodeId sender) const;
  void on_end(const End& end, NodeId sender, Outbox& out);
  void on_leave_requested(LeaveAsked request, Outbox& out);
  void send_leave_request(Outbox& out);
  bool is_job_cut_off_from_store() const;
  void end_after_leaving(Outbox& out);
  void watch_disk(Outbox& out);
  // Whether this node's disk hangs, and a member on another machine could write in its place.
  bool can_evade_hung_disk() const;
  void leave_if_in_the_way(Instant now, Outbox& out);
  void end_as_hung(Outbox& out);
  void end_with(JobOver outcome, Outbox& out);

  bool coordinates() const { return coordinator_.has_value(); }
  NodeId leader() const {
    return membership_.members.empty() ? joining_.leader : membership_.members[0].node;
  }

  ClusterOptions options_;
  Phase phase_ = Phase::idle;
  Membership membership_;
  std::optional<Membership> next_membership_;  // while the workers stop for it
  Instant changed_at_;        // when this node learnt of the change that made it stop its workers
  bool workers_run_ = false;  // from JobStarted to WorkersStopped

  PeerConnections connections_;
  FailureDetector detector_;
  std::map<NodeId, Level> silence_levels_;  // at which the latest silence of a peer was logged
  HangDetector hang_detector_{options_};
  DiskDetector disk_detector_{options_};
  Accounts accounts_{options_.sabotage};
  HeartbeatPlan heartbeat_plan_;
  LinkMonitor link_monitor_;
  StoreMonitor store_;
  NodeStatus status_;
  WorkerCalls calls_;
  SumTree sum_tree_;
  standbys::LinkProbe probe_;
  std::optional<Coordinator> coordinator_;  // on the leader, or a node that tries to replace it

  Joining joining_;
  Readiness readiness_;
  Rebalancing rebalancing_;
  DataFingerprint data_;
  std::string declarations_;
  Fingerprints expected_code_;
  std::vector<Envelope>
      future_messages_;  // sent under memberships that this node does not have yet
  // Requests to join or leave that arrived before this node knew that it is the leader.
  std::map<std::pair<NodeId, Kind>, Envelope> deferred_requests_;

  std::optional<Blocked> blocked_;
  std::optional<BlockedJob> blocked_job_;
  std::optional<LeaveAsked> leave_request_;
  bool has_lost_launcher_ = false;
  std::atomic<bool> wants_pause_ = false, is_cut_off_from_store_ = false, has_hung_disk_ = false;
  NodeLink node_;
  bool was_hung_ = false;  // it has asked to leave for that reason
  Duration stopping_;      // for how long the job has been stopping
  // A failure to load the data that has not been reported yet, such as for lack of a connection.
  std::optional<PendingFailure> load_failure_;
  std::optional<PendingFailure> reported_failure_;  // awaits the leader's answer
};

}  // namespace hemiola
