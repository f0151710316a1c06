// The coordinator lets nodes in, makes views, deals blocks, adds up, and decides the end. It is in
// the process of the leader, the first member of a view; while there is no view, in node 0's.
//
// It talks to nodes by messages only, also to its own. Its decisions are pure functions that give a
// reason (admission.h, verdict.h, dealer.h).
//
// Phases: gathering → connecting (the view is out) → running (all were ready) → ending (the other
// nodes are told) → over (its own node is told last, so that nobody takes its closing for a loss).
// When nodes go or come, the coordinator asks for another view. Once that is in force, it begins
// again with connecting, from what the members know of the work (agenda.h).
//
// A node that is asked to leave is listed as leaving in the next view, and may go when that starts.
// A job that is asked to end early winds up: workers get no more blocks, but finish in order.
// Invariants: one view per epoch. No start before all are ready. One end, with one reason.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "hemiola/cluster/block_scheduler.h"
#include "hemiola/cluster/messages.h"
#include "hemiola/cluster/options.h"
#include "hemiola/cluster/reducer.h"
#include "hemiola/core/state_machine.h"

namespace hemiola {

class Coordinator {
 public:
  // `options`: those of the node it lives on. They outlive it.
  explicit Coordinator(const ClusterOptions& options) : options_(options) {}

  // For a job that has no view yet.
  void begin(Instant now) { phase_since_ = now; }
  // The view is in force, and this node is its first member. elapsed: how long the job has run.
  void lead(const Membership& membership, Duration elapsed, Instant now, Outbox& out);
  // All members before this node are lost, so it takes their place. exclude() follows.
  void succeed(const Membership& membership, Duration elapsed, Instant now);
  // Links have failed, and the roll call has not found a side that may continue. Until exclude() is
  // called, no view is proposed: a minority must not grow by new nodes or shrink by timeouts.
  void hold_membership() { held_ = true; }
  // The result of a roll call: the nodes to leave out of the next view, and why. This node may be
  // among them. It replaces earlier results that have not been stored yet.
  void exclude(const std::map<NodeId, std::string>& nodes, Instant now, Outbox& out);
  // Ends the job because machines or links have failed.
  void give_up(const std::string& reason, Instant now, Outbox& out,
               ErrorCode code = ErrorCode::job_failed);
  bool is_ending() const { return phase_ == Phase::ending || phase_ == Phase::over; }
  // A leader that was taken for lost has started the work.
  void work_has_begun() { membership_.begun = true; }

  // A message for the coordinator; messages.h says which are.
  void on_message(const Envelope& message, Instant now, Outbox& out);
  void on_up(NodeId node) { unlinked_.erase(node); }
  void on_lost(NodeId node, const std::string& why, Instant now, Outbox& out);
  void on_failed(const Failed& failed, NodeId from, Instant now, Outbox& out);
  // Called about once per heartbeat period. `reading`: nodes that still read their data.
  // `all_heard`: every member has sent a heartbeat since then; by default, just now.
  void on_tick(Instant now, Outbox& out, const std::set<NodeId>& reading = {},
               std::optional<Instant> all_heard = {});
  void on_ask_leave(NodeId from, const AskLeave& ask, Instant now, Outbox& out);
  // How the data of a pass are cut, as this node's workers know it. Until then nobody gets a block.
  void on_plan(uint32_t pass, std::shared_ptr<const BlockPlan> plan, Instant now, Outbox& out);
  void on_blocks_done(const BlocksDone& done);
  // As NextBlock::pauses.
  void pause() { pauses_ = true; }

  // A member that the next view leaves out.
  std::optional<NodeId> first_gone() const {
    return gone_.empty() ? std::nullopt : std::optional(gone_.begin()->first);
  }

  // The node has asked to join, and is in no view yet.
  bool has_asked(NodeId node) const { return joined_.contains(node); }
  // Whom workers wait for now (empty texts: nobody), and how long the job has run.
  Heartbeat waits(Instant now) const;
  Duration elapsed(Instant now) const;
  bool known_to_be_gone(NodeId node) const;

 private:
  enum class Phase : uint8_t { gathering, connecting, running, ending, over };
  enum class How : uint8_t { well, failed, for_now };  // for_now: another try may succeed

  void on_join(NodeId from, const Join& join, Instant now, Outbox& out);
  void on_ready(NodeId from, const Ready& ready, Instant now, Outbox& out);
  void send_start(Instant now, Outbox& out);
  void on_finished(NodeId from, WorkerId worker, Instant now, Outbox& out);
  void on_want_block(const WantBlock& want, Instant now, Outbox& out);
  void on_reduce_part(NodeId from, ReducePart part, Instant now, Outbox& out);

  void refuse(NodeId from, const Join& join, const std::string& why, Outbox& out) const;
  void remove(NodeId node, const std::string& reason, Instant now, Outbox& out,
              How otherwise = How::for_now, ErrorCode code = ErrorCode::job_failed);
  void change_membership(Instant now, Outbox& out);
  Membership next_membership() const;
  void note_change(Outbox& out);
  void let_leave(Instant all_heard, Instant now, Outbox& out);
  void end_if_doomed(Instant now, Outbox& out);
  void say_absent(Instant now, Outbox& out);
  void say_unready(const std::set<NodeId>& reading, Instant now, Outbox& out);
  void wind_up(const std::string& reason, Instant now, Outbox& out);
  void end(How how, const std::string& reason, Instant now, Outbox& out,
           ErrorCode code = ErrorCode::job_failed);
  void end_host(Outbox& out);
  void acknowledged(NodeId node, Outbox& out);
  void send_all(Kind kind, const Bytes& body, Outbox& out) const;

  bool owns(NodeId node, WorkerId worker) const;
  std::vector<NodeId> absent() const;
  std::vector<NodeId> unready() const;

  const ClusterOptions& options_;
  Phase phase_ = Phase::gathering;
  Instant phase_since_;
  Duration said_absent_;   // since phase_since_
  Instant excused_until_;  // until then some member read its data, or the view was about to change

  std::map<NodeId, Join> joined_;  // have asked to join, and are in no view yet
  // A node has failed while others are still to come; they shall hear why.
  struct Doom {
    NodeId from;
    std::string reason;
    Instant since;
    ErrorCode code;
  };
  std::optional<Doom> doom_;
  Membership membership_;
  std::map<NodeId, std::string> gone_;  // members that the next view leaves out, and why
  std::set<NodeId> excluded_;           // those of them that a roll call has named
  // Members whose messages may have been lost or ignored under this view. Their later messages are
  // ignored too, and a new view follows even if it has the same members.
  std::set<NodeId> interrupted_;
  bool held_ = false;          // see hold_membership()
  std::set<NodeId> unlinked_;  // members whose link broke: no use to tell them the end
  struct WishToLeave {
    Instant since;
    bool may_wait = false;   // as in LeaveAsked
    bool postponed = false;  // and the log has said so
  };
  std::map<NodeId, WishToLeave> wish_to_leave_;  // members that were asked to leave
  std::set<NodeId> let_go_;                      // members that leave with the next view
  bool wants_membership_ = false;                // a view that follows membership_ was asked for
  Instant asked_for_membership_;
  std::map<NodeId, DataMark> ready_;
  std::set<NodeId> need_leavers_;
  uint64_t blocks_again_ = 0;     // to be dealt again, as ready nodes tell
  RowsRecovered rows_recovered_;  // by ready nodes
  std::set<uint32_t> in_hand_;    // blocks that were dealt out, and are not done
  uint64_t left_in_hand_ = 0;     // of these, when the last view ended
  std::optional<Instant> paused_since_;
  Duration elapsed_before_;  // how long the job had run at running_since_
  std::optional<Instant> running_since_;

  ProgressLog progress_log_;
  std::optional<ProgressLog> begun_with_;          // the agenda when this view's work began
  std::map<uint64_t, BlockScheduler> schedulers_;  // by hash of the plan
  std::optional<std::pair<uint32_t, uint64_t>>
      plan_;                      // the host's latest pass, and its plan's hash
  std::vector<WantBlock> early_;  // asked before the plan was known
  std::optional<Reducer> reducer_;
  std::vector<RestartPoint> restart_points_;  // worker 0's, of the current sum
  std::set<WorkerId> finished_;
  Instant finishing_since_;
  std::string winds_up_;  // why the job ends early; empty: it does not
  bool pauses_ = false;   // until the next sum that tries to close a pass
  bool cut_ = false;      // a block was refused: the current sum does not close its pass

  Bytes end_;                 // the message that all get
  std::set<NodeId> unaware_;  // have not confirmed the end
};

}  // namespace hemiola
