// How the cluster machine joins the job and moves from view to view.

#include <algorithm>
#include <utility>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/cluster/why.h"

namespace hemiola {
namespace {

// More than the views that can have been made and forgotten before this node heard of them.
constexpr uint32_t kSkip = 1000;
constexpr Duration kMeet = seconds(5);

// The number with which this node stores a lost membership again: above `last`, and none that
// another node would take. Multiples of kSkip belong to the nodes in turn.
Generation next_generation_of(NodeId self, uint32_t nodes, Generation last) {
  uint32_t turn = last.value / kSkip + 1;
  while (turn % nodes != self.value % nodes) ++turn;
  return Generation{turn * kSkip};
}

}  // namespace

void ClusterStateMachine::come_in(NodeId leader, const std::string& address, Instant now,
                                  Outbox& out) {
  if (at_first_ != leader) dials_.erase(at_first_);
  at_first_ = leader;
  leader_address_ = address;
  if (leader == options_.self) {
    coordinator_->begin(now);
    join(out);
  } else if (links_.contains(leader)) {
    join(out);
  } else {
    dial(leader, address, now, out);
  }
}

void ClusterStateMachine::join(Outbox& out) {
  asked_in_ = true;
  Join join;
  join.rank = options_.self;
  join.nodes = options_.nodes;
  join.workers = options_.workers;
  join.instance = options_.instance;
  join.job_hash = options_.job_hash;
  join.address = options_.address;
  join.job_summary = options_.job_summary;
  join.reads = reading_.contains(options_.self);
  join.data = data_;
  out.send(leader(), Kind::join, join.encode());
}

void ClusterStateMachine::on_prepared(const Prepared& prepared, Instant now, Outbox& out) {
  reading_.erase(options_.self);
  data_ = {prepared.digest, prepared.examples};
  if (prepared.resumed) resume_from(*prepared.resumed);
  if (!prepared.error.empty()) {
    untold_ = {{Failed::What::worker, kNoWorker.value, prepared.error, prepared.code}, now + kMeet};
    return tell_failure(now, out);
  }
  const bool linked = coordinates() || links_.contains(leader());
  if (phase_ == Phase::joining && asked_in_ && linked) join(out);
  if (phase_ == Phase::connecting) become_ready(out);
}

void ClusterStateMachine::resume_from(ProgressLog log) {
  before_ = std::move(log);
  if (!membership_.begun) progress_log_ = before_;
}

// The leader tells the others. If it does not come soon, this node ends by itself.
void ClusterStateMachine::tell_failure(Instant now, Outbox& out) {
  if (!untold_) return;
  const bool linked = coordinates() ? asked_in_ : links_.contains(leader());
  if (!linked && phase_ == Phase::joining && now < untold_->until) return;
  // What it has heard from the leader, the leader will say itself.
  const bool heard = untold_->failed.text.starts_with(name_of(leader()) + ": ");
  if (heard && !coordinates() && now < untold_->until) return;
  report(std::exchange(untold_, std::nullopt)->failed, now, out);
}

void ClusterStateMachine::on_membership(Membership membership, Instant now, Outbox& out) {
  const bool here = membership.has(options_.self, options_.instance);
  // There is another view of the same epoch only if the store lost the view and the job began anew.
  const bool known = membership.generation < membership_.generation ||
                     (membership.generation == membership_.generation && here);
  if (known || (next_ && membership.generation <= next_->generation)) return;
  if (!here && phase_ == Phase::joining) return;
  const bool idle = leave_asked_ && !membership_.begun && !workers_run_;
  if (!here && (idle || membership_.leaves(options_.self))) return left(out);
  if (!here && report_) return over(end_after(report_->failed, true), out);
  if (!here) {
    return over(
        {false,
         name_of(options_.self) + " was dropped from the job while it did not answer (view " +
             std::to_string(membership.generation.value) + "): its work since then does not count",
         true},
        out);
  }
  if (!workers_run_) return adopt(std::move(membership), now, out);
  next_ = std::move(membership);
  if (phase_ == Phase::parting) return;
  phase_ = Phase::parting;
  waiting_.clear();
  out.tell(Parting{});
}

void ClusterStateMachine::adopt(Membership membership, Instant now, Outbox& out) {
  const Duration run = elapsed(now);
  for (size_t i = 0; i < membership_.parties(); ++i) {
    const NodeId node = membership_.party(i).node;
    if (membership.has(node) || node == options_.self) continue;
    // The link may be that of the process that wants to take the node's place.
    if (coordinates() && coordinator_->has_asked(node)) continue;
    links_.erase(node);
    reading_.erase(node);
    dials_.erase(node);
    detector_.forget(node);
    out.hangups.push_back(node);
  }
  if (options_.goes_on) members_.change_membership(membership_, membership, links_, now);
  failed_links_.clear();
  roll_call_.reset();
  no_quorum_.clear();
  membership_ = std::move(membership);
  // What others began before the first leader died is begun anew.
  if (!membership_.begun) {
    progress_log_ = before_;
    in_hand_.clear();
  }
  phase_ = Phase::connecting;
  entry_since_ = now, entry_said_ = {};
  connected_ = ready_sent_ = false;
  state_ready_ = 0;
  ready_ = {};
  waiting_.clear();
  fixed_.clear();
  out.tell(MembershipChanged{membership_});
  for (size_t i = 0; i < membership_.parties(); ++i) {
    const Member& m = membership_.party(i);
    const bool ours = m.node < options_.self && !links_.contains(m.node);
    // A new process may have taken the place of the one that this node is still dialling.
    const bool dialling = dials_.contains(m.node) && dials_.at(m.node).address == m.address;
    if (ours && !dialling) dial(m.node, m.address, now, out);
  }
  if (leader() == options_.self) {
    if (!coordinator_) coordinator_.emplace(options_);
    coordinator_->lead(membership_, run, now, out);
  } else {
    coordinator_.reset();
  }
  for (Envelope& message : std::exchange(early_, {})) on_message(message, now, out);
  if (leave_asked_) ask_leave(out);
  if (phase_ == Phase::over) return;
  become_ready(out);
  review_links(now, out);
}

void ClusterStateMachine::become_ready(Outbox& out) {
  for (size_t i = 0; i < membership_.parties(); ++i) {
    const NodeId node = membership_.party(i).node;
    if (node != options_.self && !links_.contains(node)) return;
  }
  if (!connected_) {
    connected_ = true;
    out.tell(Connected{});
  }
  const bool reads = reading_.contains(options_.self);
  if (ready_sent_ || reads || state_ready_ < options_.state_machines) return;
  ready_sent_ = true;
  ready_.progress_log = progress_log_, ready_.blocks_again = in_hand_.size(), ready_.data = data_;
  out.send(leader(), Kind::ready, ready_.encode());
}

void ClusterStateMachine::start(const Start& start, Outbox& out) {
  const bool leaves = membership_.leaves(options_.self);
  if (leaves && !start.needs_leavers) return left(out);
  for (; !start.needs_leavers && !membership_.leaving.empty(); membership_.leaving.pop_back()) {
    const NodeId node = membership_.leaving.back().node;
    members_.forget(node), dials_.erase(node), detector_.forget(node);
  }
  if (std::exchange(phase_, Phase::running) == Phase::running) return;
  in_hand_.clear();
  if (leaves)
    return void(progress_log_ = {});  // it falls behind, so the job must not go on from it
  workers_run_ = true;
  begun_with_ = start.progress_log;
  progress_log_.merge(
      begun_with_);  // others may have begun before, and have told what they did since
  if (coordinates()) coordinator_->work_has_begun();
  out.tell(JobStarted{});
}

void ClusterStateMachine::on_stored(const Membership& membership, Instant now, Outbox& out) {
  if (std::exchange(store_lost_, std::nullopt)) {
    out.say(Level::info, "the membership store answers again");
  }
  if (membership.over() && (phase_ != Phase::joining || heard_of_membership_)) {
    const std::string what =
        membership.finished ? "the job has ended" : "the job was stopped early";
    return over({.ok = true,
                 .reason = what + " while " + name_of(options_.self) + " was away",
                 .early = !membership.finished,
                 .left = true},
                out);
  }
  if (phase_ != Phase::joining) {
    const bool ours = is_of_this_job(membership);
    foreign_ = !ours && membership.generation < membership_.generation;
    if (ours && membership.generation < membership_.generation)
      keep_again(membership.generation, out);
    on_membership(membership, now, out);
    return;
  }
  if (membership.generation == Generation{0} || membership.over()) {
    if (!heard_of_membership_) return begin_anew(now, out);
    if (!forgotten_since_) forgotten_since_ = now;
    return;
  }
  heard_of_membership_ = true;
  forgotten_since_.reset();
  if (membership.rank_of(options_.self) && membership.has(options_.self, options_.instance)) {
    return on_membership(membership, now, out);  // it is one of the first members
  }
  coordinator_.reset();
  // Otherwise an earlier process of this node leads: its successor will let this one in.
  const Member& leads = membership.members[0];
  if (leads.node != options_.self) come_in(leads.node, leads.address, now, out);
}

// There is no view: the nodes that are there make the first.
void ClusterStateMachine::begin_anew(Instant now, Outbox& out) {
  forgotten_since_.reset();
  if (options_.self == NodeId{0} && !coordinator_) coordinator_.emplace(options_);
  come_in(NodeId{0}, options_.rendezvous, now, out);
}

// The membership store has lost the view, or has gone back to an older one. The leader stores it
// again; if the leader is lost, any node does. Later views, of which only others heard, may be lost
// too. So the epoch skips them.
void ClusterStateMachine::keep_again(Generation kept, Outbox& out) {
  Membership again = next_ ? *next_ : membership_;
  const NodeId first = again.members[0].node;
  const bool leads = first == options_.self;
  if (!leads && !coordinates() && !members_.loss_of(first)) return;
  out.say(leads ? Level::warning : Level::debug,
          "the membership store has lost the view: storing it again");
  told_again_ = next_generation_of(options_.self, most_nodes(options_),
                                   std::max(again.generation, told_again_));
  again.generation = told_again_;
  again.begun = again.begun || !progress_log_.history().empty();
  out.proposals.push_back({kept, std::move(again)});
}

// A view of another run under the same name must not be touched.
bool ClusterStateMachine::is_of_this_job(const Membership& membership) const {
  return membership.parties() == 0 || membership_.meets(membership);
}

}  // namespace hemiola
