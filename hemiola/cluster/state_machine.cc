#include "hemiola/cluster/state_machine.h"

#include <algorithm>

#include "hemiola/cluster/verdict.h"
#include "hemiola/cluster/why.h"
#include "hemiola/core/check.h"

namespace hemiola {
namespace {

constexpr Duration kFirstPause = milliseconds(20);  // between two tries to connect; doubles
constexpr Duration kLongestPause = milliseconds(500);
constexpr size_t kMostEarly = 10'000;
constexpr Duration kForgetWait = seconds(3);

bool is_for_coordinator(Kind kind) {
  return kind == Kind::join || kind == Kind::ready || kind == Kind::failed ||
         kind == Kind::finished || kind == Kind::want_block || kind == Kind::reduce_part ||
         kind == Kind::ask_leave;
}

}  // namespace

ClusterStateMachine::ClusterStateMachine(ClusterOptions options)
    : options_(std::move(options)), detector_(options_), members_(options_, detector_) {
  validate(options_);
  if (options_.reads) reading_.insert(options_.self);
  if (options_.self == at_first_) coordinator_.emplace(options_);
}

void ClusterStateMachine::on(Event& event, Instant now, Outbox& out) {
  if (phase_ == Phase::over) return;
  if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, now, out);
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    on_timer(fired->tag, now, out);
  } else if (auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<ClusterCall&>(*posted->call), now, out);
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    on_up(up->peer, now, out);
  } else if (auto* lost = std::get_if<PeerLost>(&event)) {
    on_lost(*lost, now, out);
  } else if (auto* notice = std::get_if<Notice>(&event)) {
    on_notice(*notice, now, out);
  } else if (auto* stored = std::get_if<MembershipStored>(&event)) {
    on_stored(stored->membership, now, out);
  } else if (auto* lost_store = std::get_if<StoreLost>(&event)) {
    if (!store_lost_) {
      store_lost_ = now;
      out.say(Level::warning, "the membership store does not answer (" + lost_store->why +
                                  "): training continues, but no node can join or leave");
    }
  } else if (auto* asked = std::get_if<LeaveAsked>(&event)) {
    on_leave_asked(*asked, out);
  } else if (auto* prepared = std::get_if<Prepared>(&event)) {
    on_prepared(*prepared, now, out);
  } else if (auto* failed = std::get_if<StateFailed>(&event)) {
    report({Failed::What::worker, kNoWorker.value, failed->why, failed->code}, now, out);
  } else if (phase_ == Phase::parting) {
    workers_run_ = false;
    adopt(*std::exchange(next_, std::nullopt), now, out);
  }
  if (coordinates() && phase_ != Phase::over) hear_asks(now, out);
}

// Other nodes may know before this node that it leads.
void ClusterStateMachine::hear_asks(Instant now, Outbox& out) {
  for (const auto& [from, ask] : std::exchange(asks_, {})) {
    coordinator_->on_message(ask, now, out);
  }
}

void ClusterStateMachine::on_timer(uint64_t tag, Instant now, Outbox& out) {
  switch (static_cast<Tag>(tag)) {
    case Tag::begin:
      return begin(now, out);
    case Tag::tick:
      return tick(now, out);
    case Tag::dial:
      return redial(now, out);
    case Tag::end_wait:
      if (!report_ || now < report_->until) return;
      over(end_after(report_->failed, others_go_on()), out);
  }
}

void ClusterStateMachine::begin(Instant now, Outbox& out) {
  if (phase_ != Phase::idle) return;
  phase_ = Phase::joining;
  entry_since_ = now;
  out.wake_at(StateMachineId::cluster, now + options_.heartbeat, static_cast<uint64_t>(Tag::tick));
  // The membership store knows whether the job has begun.
  if (options_.keeper == MembershipStorage::leader)
    come_in(at_first_, options_.rendezvous, now, out);
}

void ClusterStateMachine::tick(Instant now, Outbox& out) {
  if (coordinates()) {
    Instant all_heard = now;
    for (const Member& m : membership_.members) {
      all_heard = std::min(all_heard, detector_.last_heard(m.node).value_or(now));
    }
    coordinator_->on_tick(now, out, reading_, all_heard);
    told_ = coordinator_->waits(now);
    told_at_ = now;
  }
  beat(now, out);
  judge_silences(now, out);
  review_links(now, out);
  wait_while_blocked(now, out);
  if (phase_ == Phase::over) return;
  for (auto& [peer, d] : dials_) {
    const Duration waited = now - d.since;
    if (d.busy && waited >= options_.join_timeout) {
      dial_failed(d, {peer, d.why.empty() ? "no answer" : d.why}, now, out);
      if (phase_ == Phase::over) return;
    } else if (waited >= options_.silence_warn &&
               (d.told == Duration{} || waited >= d.told + options_.silence_repeat)) {
      d.told = waited;
      out.say(Level::warning, "waiting " + text_of(waited) + " for " + name_of(peer) + " at " +
                                  d.address + (d.why.empty() ? "" : ": " + d.why));
    }
  }
  say_waits(now, out);
  say_entry(now, out);
  tell_failure(now, out);
  // Nodes that work under the view may be about to store it again.
  if (forgotten_since_ && now - *forgotten_since_ >= kForgetWait) begin_anew(now, out);
  out.wake_at(StateMachineId::cluster, now + options_.heartbeat, static_cast<uint64_t>(Tag::tick));
}

Heartbeat ClusterStateMachine::next_heartbeat(Instant now) {
  Heartbeat heartbeat;
  if (coordinates()) heartbeat = told_;
  heartbeat.links.clear();
  heartbeat.roll_call = false;
  heartbeat.answers = 0;
  heartbeat.number = ++beats_;
  heartbeat.instance = options_.instance;
  heartbeat.reads = reading_.contains(options_.self);
  heartbeat.waited = waited_[options_.self];
  if (tracks_members()) heartbeat.links = members_.report(membership_, now);
  return heartbeat;
}

void ClusterStateMachine::beat(Instant now, Outbox& out) {
  Heartbeat heartbeat = next_heartbeat(now);
  heartbeat.roll_call = roll_call_.has_value();
  const Bytes body = heartbeat.encode();
  for (NodeId peer : links_) out.send(peer, Kind::heartbeat, body);
}

void ClusterStateMachine::judge_silences(Instant now, Outbox& out) {
  FailureDetector::Findings findings = detector_.judge(now);
  if (findings.held_up) out.say(Level::warning, *findings.held_up);
  if (store_lost_) store_lost_ = std::min(now, *store_lost_ + findings.absence);
  if (cut_since_) cut_since_ = std::min(now, *cut_since_ + findings.absence);
  for (const auto& [peer, verdict] : findings.peers) {
    if (verdict.what == Silence::tell) {
      out.say(Level::warning, verdict.reason);
    } else if (options_.goes_on && !membership_.has(peer)) {
      // It joins or leaves, and holds nobody up. But nobody replaces a node 0 that never begins.
      const bool gathers = phase_ == Phase::joining && peer == leader() && !heard_of_membership_;
      if (gathers && now - entry_since_ >= options_.join_timeout) {
        return over({false, verdict.reason + ", and the job has not begun", false, true}, out);
      }
    } else if (options_.goes_on) {
      member_lost(peer, MemberLinks::Cause::silent, verdict.reason, now, out);
    } else {
      report({Failed::What::silent, peer.value, verdict.reason}, now, out);
    }
  }
}

void ClusterStateMachine::dial(NodeId peer, const std::string& address, Instant now, Outbox& out) {
  dials_[peer] = {.address = address, .since = now, .pause = kFirstPause};
  out.dial(peer, address);
}

void ClusterStateMachine::dial_failed(Dialling& d, const PeerLost& lost, Instant now, Outbox& out) {
  const Duration tried = now - d.since;
  // The leader removes a member that cannot be reached (review_links).
  const bool no_end = options_.goes_on && phase_ != Phase::joining;
  if (no_end || (!lost.final && tried < options_.join_timeout)) {
    d.busy = false;
    d.why = lost.why;
    d.next = now + d.pause;
    d.pause = std::min(d.pause + d.pause, kLongestPause);
    out.wake_at(StateMachineId::cluster, d.next, static_cast<uint64_t>(Tag::dial));
    return;
  }
  std::string text = "at " + d.address + ": " + lost.why;
  if (!lost.final) text += "; tried for " + text_of(tried);
  d.busy = false;
  d.next = now + options_.join_timeout;
  Failed failed{Failed::What::unreachable, lost.peer.value, std::move(text)};
  if (lost.final && lost.peer == leader() && !report_) {  // another try would be refused too
    return over({.reason = end_after(failed, false).reason, .code = lost.code}, out);
  }
  report(std::move(failed), now, out);
}

void ClusterStateMachine::redial(Instant now, Outbox& out) {
  for (auto& [peer, d] : dials_) {
    if (d.busy || now < d.next) continue;
    d.busy = true;
    out.dial(peer, d.address);
  }
}

void ClusterStateMachine::on_up(NodeId peer, Instant now, Outbox& out) {
  links_.insert(peer);
  members_.connected(peer);
  dials_.erase(peer);
  detector_.watch(peer, now);
  if (coordinates()) coordinator_->on_up(peer);
  if (members_.loss_of(peer)) out.send(peer, Kind::heartbeat, next_heartbeat(now).encode());
  if (phase_ == Phase::joining && peer == leader()) join(out);
  tell_failure(now, out);
  if (phase_ == Phase::connecting) become_ready(out);
}

void ClusterStateMachine::on_lost(const PeerLost& lost, Instant now, Outbox& out) {
  links_.erase(lost.peer);
  reading_.erase(lost.peer);
  std::erase_if(asks_, [&](const auto& ask) { return ask.first.first == lost.peer; });
  detector_.forget(lost.peer);
  const auto d = dials_.find(lost.peer);
  if (d != dials_.end() && d->second.busy) return dial_failed(d->second, lost, now, out);
  if (coordinates()) coordinator_->on_lost(lost.peer, lost.why, now, out);
  if (tracks_members()) {
    const auto cause = lost.closed ? MemberLinks::Cause::closed : MemberLinks::Cause::broken;
    if (membership_.has(lost.peer)) member_lost(lost.peer, cause, lost.why, now, out);
    return review_links(now, out);
  }
  if (coordinates()) return;
  if (phase_ == Phase::joining) {
    if (lost.peer == leader()) dial(leader(), leader_address_, now, out);
  } else if (phase_ != Phase::idle) {
    report({Failed::What::lost, lost.peer.value, lost.why}, now, out);
  }
}

std::map<NodeId, Duration> ClusterStateMachine::waited() const {
  std::map<NodeId, Duration> members;
  if (phase_ != Phase::running || leader() != options_.self) return members;
  for (const auto& [node, time] : waited_) {
    if (membership_.rank_of(node)) members[node] = time;
  }
  return members;
}

Duration ClusterStateMachine::elapsed(Instant now) const {
  return told_.elapsed == Duration{} ? Duration{} : told_.elapsed + (now - told_at_);
}

// Whether a message counts only under the view that it was sent under.
bool ClusterStateMachine::is_bound_to_membership(Kind kind) {
  switch (kind) {
    case Kind::join:
    case Kind::membership:
    case Kind::heartbeat:
    case Kind::failed:
    case Kind::finished:
    case Kind::end:
    case Kind::ask_leave:
      return false;
    default:
      return true;
  }
}

void ClusterStateMachine::on_heartbeat(NodeId from, Generation generation, Heartbeat heartbeat,
                                       Instant now, Outbox& out) {
  if (auto line = detector_.heard(from, now)) out.say(Level::warning, *line);
  if (tracks_members() && membership_.has(from))
    take_link_report(from, generation, heartbeat, now, out);
  if (heartbeat.roll_call) {
    Heartbeat answer = next_heartbeat(now);
    answer.answers = heartbeat.number;
    out.send(from, Kind::heartbeat, answer.encode());
  }
  if (membership_.has(from) && !membership_.has(from, heartbeat.instance)) return;
  waited_[from] = heartbeat.waited;
  if (heartbeat.reads) {
    reading_.insert(from);
  } else {
    reading_.erase(from);
  }
  if (from != leader()) return;
  told_ = std::move(heartbeat);
  told_at_ = now;
}

void ClusterStateMachine::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (is_bound_to_membership(message.kind) && message.generation != membership_.generation) {
    if (message.generation > membership_.generation && early_.size() < kMostEarly) {
      early_.push_back(message);
    } else {
      out.say(Level::debug, "dropped a message of another epoch from " + name_of(message.from));
    }
    return;
  }
  if (is_for_coordinator(message.kind)) {
    const bool asks = message.kind == Kind::join || message.kind == Kind::ask_leave;
    if (coordinates()) {
      coordinator_->on_message(message, now, out);
    } else if (asks && options_.sabotage != ClusterSabotage::deaf_until_it_leads) {
      asks_.insert_or_assign({message.from, message.kind}, message);
    }
    return;
  }
  bool understood = false;
  if (message.kind == Kind::heartbeat) {
    auto heartbeat = Heartbeat::decode(message.body);
    understood = heartbeat.has_value();
    if (understood) on_heartbeat(message.from, message.generation, std::move(*heartbeat), now, out);
  } else if (message.kind == Kind::blocks_done) {
    const auto done = BlocksDone::decode(message.body);
    understood = done.has_value();
    if (understood && options_.sabotage != ClusterSabotage::deputy_forgets) {
      for (const BlockDone& block : done->blocks) progress_log_.add(done->pass, block);
      if (coordinates()) coordinator_->on_blocks_done(*done);
    }
  } else if (message.from != leader() && !(phase_ == Phase::joining && message.kind == Kind::end)) {
    understood = false;  // only the leader says such things; a new node may not know it yet
  } else if (message.kind == Kind::membership) {
    auto membership = decode_membership(message.body);
    understood = membership && membership->nodes() <= most_nodes(options_);
    if (understood && options_.keeper == MembershipStorage::leader)
      on_membership(std::move(*membership), now, out);
  } else if (message.kind == Kind::start) {
    const auto begun = Start::decode(message.body);
    understood = begun.has_value();
    if (understood && (phase_ == Phase::connecting || phase_ == Phase::running)) start(*begun, out);
  } else if (message.kind == Kind::end) {
    const auto end = End::decode(message.body);
    understood = end.has_value();
    if (understood) on_end(*end, out);
  } else if (message.kind == Kind::give_block) {
    const auto give = GiveBlock::decode(message.body);
    understood = give.has_value();
    if (understood) on_give_block(*give, out);
  } else if (message.kind == Kind::reduce_sum) {
    const auto sum = ReduceSum::decode(message.body);
    understood = sum.has_value();
    if (understood) on_reduce_sum(*sum, out);
  }
  if (!understood) {
    report({Failed::What::nonsense, message.from.value, "a message that makes no sense"}, now, out);
  }
}

}  // namespace hemiola
