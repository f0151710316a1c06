// How the cluster state machine reports failures, leaves the job, and ends.

#include <algorithm>
#include <utility>

#include "hemiola/cluster/failures/verdict.h"
#include "hemiola/cluster/log_text.h"
#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {

void ClusterStateMachine::report_failure(Failed failed, Instant now, Outbox& out) {
  if (phase_ == Phase::over) return;
  // A leader can only differ from its checkpoint, from which other machines can continue.
  if (coordinates() && failed.what == Failed::What::node_only &&
      (others_can_continue() || failed.code == ErrorCode::differs)) {
    return end_with(outcome_of(failed, true), out);
  }
  if (coordinates() && phase_ == Phase::joining && coordinator_->may_begin_without(options_.self))
    return end_with(outcome_of(failed, false), out);
  if (coordinates()) return coordinator_->on_failed(failed, options_.self, now, out);
  const bool is_about_leader = !failed.of_worker() && failed.subject == leader().value;
  const bool reaches_leader = connections_.is_connected(leader());
  if (is_about_leader || !reaches_leader) {
    // A leader that was only suspended finds this message when it wakes up. In a job that survives
    // failures, a failed link needs no such message, because the last heartbeat has reported it.
    if (reaches_leader && !(options_.survives_failures && is_retryable(failed))) {
      out.send(leader(), Kind::failed, encode(failed));
    }
    const bool worker_failed_first = reported_failure_ && reported_failure_->failed.of_worker();
    const Failed& cause = worker_failed_first ? reported_failure_->failed : failed;
    return end_with(outcome_of(cause, others_can_continue()), out);
  }
  if (reported_failure_) return;
  out.send(leader(), Kind::failed, encode(failed));
  reported_failure_ = {std::move(failed), now + options_.end_wait};
  out.wake_at(StateMachineId::cluster, reported_failure_->deadline,
              static_cast<uint64_t>(Tag::end_wait));
}

// A node that cannot load its data waits briefly for a connection to the leader, which then informs
// the others. If there is none by the deadline, the node ends without informing them.
void ClusterStateMachine::report_load_failure(Instant now, Outbox& out) {
  if (!load_failure_) return;
  const bool has_time = now < load_failure_->deadline;
  const bool reaches_leader =
      coordinates() ? joining_.requested : connections_.is_connected(leader());
  if (!reaches_leader && phase_ == Phase::joining && has_time) return;
  // If the error came from the leader, the leader is about to report it itself.
  const bool came_from_leader = load_failure_->failed.text.starts_with(name_of(leader()) + ": ");
  if (came_from_leader && !coordinates() && has_time) return;
  report_failure(std::exchange(load_failure_, std::nullopt)->failed, now, out);
}

// True if the job can continue or at least save without this node, even if it is the leader.
bool ClusterStateMachine::others_can_continue() const {
  return options_.survives_failures &&
         membership_.nodes() > (calls_.knows_of_work() ? 1 : std::max(options_.min_nodes, 1u));
}

JobOver ClusterStateMachine::outcome_of(const Failed& cause, bool others_continue) const {
  JobOver outcome{false, judge_failure(cause, options_.self, options_.self).reason};
  outcome.node_only_failure = cause.what == Failed::What::node_only && others_continue;
  outcome.early = is_retryable(cause);
  outcome.code = cause.code;
  return outcome;
}

// The leader decides when a node may leave. The request is repeated under each new membership.
void ClusterStateMachine::on_leave_requested(LeaveAsked request, Outbox& out) {
  has_lost_launcher_ |= request.has_lost_launcher;
  request.whole_job |= has_lost_launcher_ && is_job_cut_off_from_store();
  const auto urgency = [](const LeaveAsked& a) { return a.whole_job ? 2 : a.may_wait ? 0 : 1; };
  if (leave_request_ && urgency(*leave_request_) >= urgency(request)) return;
  leave_request_ = request;
  if (!request.whole_job) was_hung_ = false;  // its program may have recovered long ago
  const bool is_member = !membership_.members.empty();
  const bool stops_founder = request.whole_job && !is_member && joining_.members == 0;
  if (is_member || stops_founder) send_leave_request(out);
  if (!is_member && !(stops_founder && coordinates())) end_after_leaving(out);
}

// The last word of a member whose link has failed counts too, because the job may go on there. In a
// large job only the leader hears all members, and says whether one of them reaches the store.
bool ClusterStateMachine::is_job_cut_off_from_store() const {
  const auto reaches_store = [this](const Member& m) {
    const StoreAccess access = store_.access_of(m.node);
    return access == StoreAccess::direct || (access != StoreAccess::none && m.node == leader());
  };
  return !membership_.members.empty() && store_.unreachable_since() &&
         std::ranges::none_of(membership_.members, reaches_store);
}

void ClusterStateMachine::send_leave_request(Outbox& out) {
  // Before training begins, a leader has nothing to hand over, and the next member can take over.
  const bool before_training = phase_ == Phase::connecting && !membership_.begun;
  if (coordinates() && before_training && !leave_request_->whole_job && others_can_continue()) {
    return end_after_leaving(out);
  }
  out.send(leader(), Kind::ask_leave,
           encode(AskLeave{leave_request_->whole_job, leave_request_->may_wait}));
}

void ClusterStateMachine::watch_disk(Outbox& out) {
  if (!calls_.knows_of_work() || options_.sabotage == ClusterSabotage::hides_hung_disk) return;
  const bool hangs = disk_detector_.hangs(node_.oldest_disk_call());
  if (has_hung_disk_.exchange(hangs) || !hangs) return;
  out.log(Level::warning, "the disk of " + Member{options_.self, options_.address}.description() +
                              " has not answered for " + text_of(disk_detector_.silence()));
}

bool ClusterStateMachine::can_evade_hung_disk() const {
  const auto is_elsewhere = [this](const Member& m) {
    return m.domain.machine != options_.domain.machine;
  };
  return has_hung_disk_ && options_.survives_failures &&
         std::ranges::any_of(membership_.members, is_elsewhere);
}

// Called with each heartbeat. A node is in the way if its program hangs, or if a stop would have to
// wait until it has received the model.
void ClusterStateMachine::leave_if_in_the_way(Instant now, Outbox& out) {
  if (phase_ == Phase::over || !membership_.rank_of(options_.self)) return;
  const bool is_stopping = status_.leader_status().shutting_down;
  stopping_ = is_stopping ? stopping_ + options_.heartbeat : Duration{};
  if (is_stopping || leave_request_) {  // a preemption leaves no time to wait for a silent node
    options_.replacement_time = std::min(options_.replacement_time, kShortestReplacementTime);
  }
  const bool is_dispensable = coordinates() ? others_can_continue() : options_.survives_failures;
  if (stopping_ > options_.end_wait && is_dispensable && node_.only_receives()) {
    return end_after_leaving(out);
  }
  if (!calls_.knows_of_work()) return;

  // The only node is replaced from a checkpoint, which pays only if another waits to be admitted.
  const bool is_awaited = !is_stopping && coordinates() && coordinator_->has_waiting_node();
  const Activities job = membership_.nodes() > 1 ? status_.activities_in(membership_)
                         : is_awaited            ? kWaiting
                                                 : 0;
  // Too few nodes save their progress, and the job starts again with the one that waits.
  const bool would_be_too_few =
      membership_.nodes() == 1 ||
      (membership_.nodes() <= options_.min_nodes && !(job & kHasWaitingNode));
  // A node that lacks the model may have no other donor.
  const bool needs_node = !options_.survives_failures || would_be_too_few || (job & kLacksModel);
  const bool evades_disk = can_evade_hung_disk() && !(job & kLacksModel);
  const auto [action, warning] =
      hang_detector_.judge(node_.workers(), {job, stopping_, needs_node, evades_disk});
  status_.set_activities(options_.self, hang_detector_.activities() |
                                            (node_.lacks_model() ? kLacksModel : 0) |
                                            (is_awaited ? kHasWaitingNode : 0));
  if (!warning.empty()) report_stall(warning, out);
  if (action == HangDetector::Action::none) return;
  if (action == HangDetector::Action::exit) return end_as_hung(out);
  if (!std::exchange(was_hung_, true)) {
    if (coordinates()) accounts_.settle(options_.domain.machine, options_.self);
    // The doubled limit and that debt must arrive while this node still has its place.
    return send_heartbeats(now, out);
  }
  out.send(leader(), Kind::ask_leave, encode(AskLeave{.hangs = true}));
}

void ClusterStateMachine::end_as_hung(Outbox& out) {
  const JobOver outcome{.reason = name_of(options_.self) + " was removed because its program hung",
                        .fenced = true};
  end_with(outcome, out);
  abandon_program(outcome);
}

// REQUIRES: the other nodes need nothing more from this one.
void ClusterStateMachine::end_after_leaving(Outbox& out) {
  if (was_hung_) return end_as_hung(out);
  JobOver outcome{true, name_of(options_.self) + " has left on request"};
  outcome.becomes_standby = !leave_request_ && membership_.leaves(options_.self);
  if (outcome.becomes_standby)
    outcome.reason = name_of(options_.self) + " has left to wait as a standby";
  outcome.left = true;
  outcome.early = true;
  end_with(std::move(outcome), out);
}

// Whether to accept an End from a node that is not the leader. A joining node may not know the
// leader yet. And a member that takes over from a failed leader may find that too few nodes are
// left, and then ends the job before any membership has made it the leader.
bool ClusterStateMachine::may_end(NodeId sender) const {
  return phase_ == Phase::joining || (options_.survives_failures && membership_.has(sender));
}

void ClusterStateMachine::on_end(const End& end, NodeId sender, Outbox& out) {
  if (end.instance != 0 && end.instance != options_.instance) return;  // for an earlier process
  if (end.instance != 0) {
    const bool differs = end.code == ErrorCode::differs;
    expected_code_ = end.expected_code;
    return end_with(
        {.reason = differs ? end.reason : name_of(leader()) + " refused this node: " + end.reason,
         .node_only_failure = differs,
         .code = end.code},
        out);
  }
  if (sender != options_.self) out.send(sender, Kind::finished, encode(Finished{kNoWorker}));
  end_with({.ok = end.ok, .reason = end.reason, .early = end.early, .code = end.code}, out);
}

void ClusterStateMachine::end_with(JobOver outcome, Outbox& out) {
  phase_ = Phase::over;
  node_.on_end(outcome);
  calls_.on_job_over(outcome.ok, out);
  // The process would wait for its write. After a finished job, the program may have more to do.
  if (can_evade_hung_disk() && !job_finished(outcome)) abandon_program(outcome);
  out.notify(std::move(outcome));
}

}  // namespace hemiola
