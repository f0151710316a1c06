// The cluster machine of one node. It joins the job, connects to the other nodes, sends heartbeats,
// serves its workers' calls, and ends with the job. The leader's also houses the coordinator.
//
// The driver starts it with TimerFired{cluster, 0}. It tells MembershipChanged when all nodes have
// joined, JobStarted when all are connected, and JobOver once; after that it touches no call.
// Workers post calls between JobStarted and JobOver. Only Fail may come at any time; a Fail of
// kNoWorker speaks for the whole node (an interrupt, a missing file).
//
// A node joins while it reads its data (ClusterOptions::reads) and says so in its heartbeats. The
// first members wait for each other, however long that takes. A running job takes a node in only
// after Prepared, so that nobody waits for its data.
//
// If the job survives lost nodes (ClusterOptions::goes_on), a later view leaves out lost nodes and
// takes in new ones: the machine tells Parting, and after Parted it begins again with
// MembershipChanged. A roll call decides which nodes count as lost (roll_call.h). In a job that
// does not survive lost nodes, a broken connection ends the job once there is a view; before that,
// it is made again.
//
// The leader decides why a job ends. Other nodes report to it what they see and wait a moment for
// its word. A node ends by itself only if the leader is lost and no member can take over. With a
// membership store outside of the nodes the next member does.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/cluster/coordinator.h"
#include "hemiola/cluster/failure_detector.h"
#include "hemiola/cluster/member_links.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/roll_call.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

// Members are lost and cannot be removed, because the membership store is away or fewer than half
// of the members can be reached. So the job stands still.
struct Stranded {
  Membership membership;     // under which the workers run
  std::vector<bool> lost;    // by rank
  ProgressLog progress_log;  // what was done some seconds ago
};

class ClusterStateMachine : public StateMachine {
 public:
  // Throws Error when the options make no sense.
  explicit ClusterStateMachine(ClusterOptions options);

  void on(Event& event, Instant now, Outbox& out) override;

  // For the node's loop, between two events:
  // Once each time that it happens.
  std::optional<Stranded> take_stranded() { return std::exchange(stranded_, std::nullopt); }
  // How long a worker of each member has waited for others so far. Heartbeats carry it.
  void set_waited(Duration own) { waited_[options_.self] = own; }
  std::map<NodeId, Duration> waited() const;  // empty unless this node leads workers that run
  // Sets the log from which the job resumes. Call it before the first event, or from NodeCore's
  // on_renew hook if ClusterOptions::state_machines is not 0. Otherwise use Prepared::resumed.
  // REQUIRES: this node has not reported that it is ready under the current membership.
  void resume_from(ProgressLog log);

 private:
  enum class Phase : uint8_t { idle, joining, connecting, running, parting, over };
  enum class Tag : uint64_t { begin = 0, tick = 1, dial = 2, end_wait = 3 };

  struct Dialling {
    std::string address;
    Instant since;
    Instant next;  // when to try again, if !busy
    Duration pause;
    Duration told;    // the wait that was last logged
    std::string why;  // why the last try failed
    bool busy = true;
  };
  struct Waiting {
    ClusterCall* call = nullptr;
    Instant since;
    bool told = false;
  };
  // Where a worker is in its fixed share of a pass.
  struct FixedShare {
    uint32_t pass = 0;
    size_t at = 0;
    std::vector<uint32_t> blocks;
  };
  // What this node reported to the leader. It ends with this reason if no answer comes in time.
  struct Report {
    Failed failed;
    Instant until;
  };

  void on_timer(uint64_t tag, Instant now, Outbox& out);
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_heartbeat(NodeId from, Generation generation, Heartbeat heartbeat, Instant now,
                    Outbox& out);
  void hear_asks(Instant now, Outbox& out);
  void on_call(ClusterCall& call, Instant now, Outbox& out);
  void on_up(NodeId peer, Instant now, Outbox& out);
  void on_lost(const PeerLost& lost, Instant now, Outbox& out);
  void on_notice(const Notice& notice, Instant now, Outbox& out);
  void on_prepared(const Prepared& prepared, Instant now, Outbox& out);
  void tell_failure(Instant now, Outbox& out);

  void begin(Instant now, Outbox& out);
  void come_in(NodeId leader, const std::string& address, Instant now, Outbox& out);
  void tick(Instant now, Outbox& out);
  Heartbeat next_heartbeat(Instant now);
  void beat(Instant now, Outbox& out);
  void judge_silences(Instant now, Outbox& out);
  void say_waits(Instant now, Outbox& out);
  void say_entry(Instant now, Outbox& out);
  std::string waits_for(const ClusterCall& call, const Heartbeat& waits) const;

  void dial(NodeId peer, const std::string& address, Instant now, Outbox& out);
  void dial_failed(Dialling& d, const PeerLost& lost, Instant now, Outbox& out);
  void redial(Instant now, Outbox& out);
  void join(Outbox& out);
  void on_membership(Membership membership, Instant now, Outbox& out);
  void adopt(Membership membership, Instant now, Outbox& out);
  void become_ready(Outbox& out);
  void start(const Start& start, Outbox& out);
  void on_stored(const Membership& membership, Instant now, Outbox& out);
  void begin_anew(Instant now, Outbox& out);
  void keep_again(Generation kept, Outbox& out);
  bool is_of_this_job(const Membership& membership) const;

  bool tracks_members() const;
  void member_lost(NodeId peer, MemberLinks::Cause cause, const std::string& why, Instant now,
                   Outbox& out);
  void take_link_report(NodeId from, Generation generation, Heartbeat& heartbeat, Instant now,
                        Outbox& out);
  void review_links(Instant now, Outbox& out);
  NodeId most_senior_reachable() const;
  void announce_links(const std::set<NodeId>& failed_before, Instant now, Outbox& out);
  void end_roll_call(Instant now, Outbox& out);
  void act_on_roll_call(const Survivors& survivors, const LinkReport& own, Instant now,
                        Outbox& out);
  std::string why_removed(NodeId node, const LinkReport& own) const;
  std::string why_blocked(Instant now) const;
  void wait_while_blocked(Instant now, Outbox& out);

  void tell_done(uint32_t pass, std::vector<BlockDone>& done, Outbox& out);
  void on_next_block(NextBlock& call, Instant now, Outbox& out);
  void give_fixed(NextBlock& call, Outbox& out);
  void on_give_block(const GiveBlock& give, Outbox& out);
  void on_reduce_sum(const ReduceSum& sum, Outbox& out);
  void report(Failed failed, Instant now, Outbox& out);
  bool others_go_on() const;
  JobOver end_after(const Failed& cause, bool others_go_on) const;
  void on_end(const End& end, Outbox& out);
  void on_leave_asked(const LeaveAsked& asked, Outbox& out);
  void ask_leave(Outbox& out);
  void left(Outbox& out);
  void over(JobOver how, Outbox& out);

  static bool is_bound_to_membership(Kind kind);
  bool coordinates() const { return coordinator_.has_value(); }
  NodeId leader() const {
    return membership_.members.empty() ? at_first_ : membership_.members[0].node;
  }
  Duration elapsed(Instant now) const;

  const ClusterOptions options_;
  std::optional<Coordinator> coordinator_;  // on the leader, or on a node that wants to take over
  FailureDetector detector_;
  MemberLinks members_;                // only in a job that survives lost nodes
  std::set<NodeId> failed_links_;      // as this node's heartbeats last reported them
  std::optional<RollCall> roll_call_;  // while links have failed and this node has to act on that
  std::string no_quorum_;              // why its last result lacked a quorum; empty: it did not
  Phase phase_ = Phase::idle;

  Membership membership_;
  std::optional<Membership> next_;                    // while workers part for it
  NodeId at_first_{0};                                // the node that lets others in,
  std::string leader_address_;                        // and its address
  std::vector<Envelope> early_;                       // of later views
  std::map<std::pair<NodeId, Kind>, Envelope> asks_;  // kept until this node leads
  bool heard_of_membership_ = false;        // while joining: the membership store had a view,
  std::optional<Instant> forgotten_since_;  // and has had none since then
  std::optional<Instant> store_lost_;       // since when the membership store does not answer
  bool foreign_ = false;                    // the membership store has a view of another run
  Generation told_again_;                   // of the view that this node last stored again
  std::optional<Instant> cut_since_;        // since when lost members cannot be removed
  bool workers_run_ = false;                // from JobStarted to Parted
  bool connected_ = false;                  // Connected was told for this view
  uint32_t state_ready_ = 0;                // machines that told StateReady for this view
  Ready ready_;                             // what they told
  std::set<uint32_t> in_hand_;        // blocks of workers here, in the last view they worked under
  std::set<NodeId> links_;            // connections that work
  std::map<NodeId, Dialling> dials_;  // connections that this node must make
  std::optional<Report> untold_;      // it cannot read its data, and has no link to the leader yet
  std::set<NodeId> reading_;          // nodes that still read their data, perhaps this one too
  DataMark data_;                     // of this node
  bool asked_in_ = false;             // a request to join was sent
  bool ready_sent_ = false;
  uint64_t beats_ = 0;
  std::optional<LeaveAsked> leave_asked_;
  Instant entry_since_;  // since when it waits to be let in, or for the start
  Duration entry_said_;
  Heartbeat told_;  // the leader's last heartbeat
  Instant told_at_;
  ProgressLog before_;        // what was done before the job was resumed
  ProgressLog progress_log_;  // what this node knows of the work
  ProgressLog begun_with_;    // what was done when this view's work began

  std::optional<ProgressLog> at_cut_;  // at cut_since_, until the node counts as stranded
  std::optional<Stranded> stranded_;
  std::map<NodeId, Duration> waited_;

  std::vector<Waiting> waiting_;  // calls not yet completed, in order of posting
  std::map<WorkerId, FixedShare> fixed_;
  std::shared_ptr<const BlockPlan> plan_;  // whose hash is plan_hash_
  uint64_t plan_hash_ = 0;
  std::optional<Report> report_;
};

}  // namespace hemiola
