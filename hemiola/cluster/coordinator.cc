#include "hemiola/cluster/coordinator.h"

#include <algorithm>
#include <utility>

#include "hemiola/cluster/verdict.h"
#include "hemiola/cluster/why.h"

namespace hemiola {
namespace {

// Heartbeats tell only waits that have lasted this long.
constexpr Duration kWorthTelling = seconds(1);

Failed nonsense(NodeId from, std::string what) {
  return {Failed::What::nonsense, from.value, std::move(what)};
}

}  // namespace

void Coordinator::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (phase_ == Phase::over) return;
  const NodeId from = message.from;
  const Bytes& body = message.body;
  bool decoded = true;
  if (message.kind == Kind::join) {
    const auto join = Join::decode(body);
    if (join) {
      on_join(from, *join, now, out);
    } else {
      out.say(Level::warning, name_of(from) + " sent an unreadable request to join");
    }
    return;
  }
  const bool known = joined_.contains(from) || membership_.has(from);
  if (message.kind == Kind::failed) {
    const auto failed = Failed::decode(body);
    // A node may fail before it has joined, for example while it reads its data.
    const bool early = failed && failed->what == Failed::What::worker;
    if (failed && (early || known)) return on_failed(*failed, from, now, out);
  }
  if (message.kind == Kind::ask_leave) {
    const auto ask = AskLeave::decode(body);
    if (ask && (known || from == options_.self)) return on_ask_leave(from, *ask, now, out);
  }
  if (!known) return;  // lost before, or never let in
  if (message.kind == Kind::failed || message.kind == Kind::ask_leave) {
    decoded = false;
  } else if (message.kind == Kind::finished) {
    const auto finished = Finished::decode(body);
    if (finished) return on_finished(from, finished->worker, now, out);
    decoded = false;
  }
  if (phase_ != Phase::connecting && phase_ != Phase::running) return;
  // Earlier messages may have been lost with its link; the next view begins with what is known.
  if (gone_.contains(from) || interrupted_.contains(from)) return;
  if (message.kind == Kind::ready) {
    const auto ready = Ready::decode(body);
    if (ready) return on_ready(from, *ready, now, out);
    decoded = false;
  } else if (message.kind == Kind::want_block) {
    const auto want = WantBlock::decode(body);
    if (want && owns(from, want->worker)) return on_want_block(*want, now, out);
    decoded = false;
  } else if (message.kind == Kind::reduce_part) {
    auto part = ReducePart::decode(body);
    if (part && owns(from, part->worker)) return on_reduce_part(from, std::move(*part), now, out);
    decoded = false;
  }
  if (!decoded) on_failed(nonsense(from, "a message that makes no sense"), options_.self, now, out);
}

void Coordinator::lead(const Membership& membership, Duration elapsed, Instant now, Outbox& out) {
  membership_ = membership;
  // The job has ended while the membership was stored, perhaps before there were any links.
  if (phase_ == Phase::ending || phase_ == Phase::over) return;
  phase_ = Phase::connecting;
  phase_since_ = now;
  wants_membership_ = false;
  elapsed_before_ = elapsed;
  running_since_.reset();
  if (membership.generation > Generation{1}) running_since_ = now;
  note_change(out);
  for (const NodeId node : std::exchange(excluded_, {})) gone_.erase(node);
  interrupted_.clear();
  held_ = false;
  let_go_.clear();
  said_absent_ = {};
  std::erase_if(wish_to_leave_, [&](const auto& at) { return !membership.rank_of(at.first); });
  ready_.clear(), need_leavers_.clear();
  blocks_again_ = 0;
  rows_recovered_ = {};
  left_in_hand_ = std::max<uint64_t>(left_in_hand_, in_hand_.size());
  in_hand_.clear();
  if (!paused_since_) paused_since_ = now;
  unlinked_.clear();
  progress_log_ = {};
  begun_with_.reset();
  schedulers_.clear();
  plan_.reset();
  early_.clear();
  finished_.clear();
  cut_ = pauses_ = false;
  restart_points_.clear();
  reducer_.emplace(membership.workers());
  change_membership(now, out);
}

void Coordinator::succeed(const Membership& membership, Duration elapsed, Instant now) {
  membership_ = membership;
  elapsed_before_ = elapsed;
  running_since_ = now;
  phase_ = Phase::connecting;
  phase_since_ = now;
}

void Coordinator::on_ready(NodeId from, const Ready& ready, Instant now, Outbox& out) {
  if (phase_ == Phase::running) {
    if (!ready.needs_leavers) need_leavers_.erase(from);
    return;
  }
  if (!ready_.emplace(from, ready.data).second) return;
  if (ready.needs_leavers) need_leavers_.insert(from);
  if (const auto own = ready_.find(options_.self); own != ready_.end()) {
    for (const auto& [node, data] : ready_) {
      const std::string other = judge_data(node, data, options_.self, own->second);
      if (!other.empty() && membership_.begun) return remove(node, other, now, out, How::failed);
      if (!other.empty()) return end(How::failed, other, now, out);
    }
  }
  progress_log_.merge(ready.progress_log);
  blocks_again_ += ready.blocks_again;
  rows_recovered_ += ready.rows;
  if (ready_.size() < membership_.parties()) return;
  if (membership_.begun && progress_log_.history().empty()) {
    return end(How::for_now,
               std::string(kNobodyKnows) + "; continue from the last checkpoint with --resume", now,
               out, ErrorCode::state_lost);
  }
  // Before any worker starts, so that no checkpoint and no model ever has such rows.
  if (rows_recovered_.initial > 0 && !options_.allow_row_reset) {
    return end(
        How::for_now,
        std::to_string(rows_recovered_.initial) +
            " rows were lost with all nodes that had them, and no checkpoint has them; start "
            "the job again, or set cluster.allow_row_reset=true to go on from their initial "
            "values in such a case",
        now, out, ErrorCode::rows_lost);
  }
  phase_ = Phase::running;
  phase_since_ = now;
  if (!running_since_ || elapsed(now) < progress_log_.elapsed()) {  // a new leader may not know it
    running_since_ = now;
    elapsed_before_ = progress_log_.elapsed();
  }
  if (progress_log_.history().empty()) progress_log_.history().resumed_at = elapsed(now);
  begun_with_ = options_.sabotage == ClusterSabotage::assigns_again ? ProgressLog{} : progress_log_;
  // If it dealt the blocks itself, it also knows those that lost nodes had in hand.
  progress_log_.history().begun(membership_, (now - *paused_since_).seconds(),
                                std::max(blocks_again_, left_in_hand_), rows_recovered_);
  paused_since_.reset();
  left_in_hand_ = 0;
  send_start(now, out);
}

void Coordinator::send_start(Instant now, Outbox& out) {
  const Bytes start =
      Start{.progress_log = progress_log_, .needs_leavers = !need_leavers_.empty()}.encode();
  for (size_t seat = 0; seat < membership_.parties(); ++seat) {
    out.send(membership_.party(seat).node, Kind::start, start);
  }
  if (!need_leavers_.empty()) return change_membership(now, out);
  for (const Member& m : membership_.leaving)
    out.say(Level::warning, name_of(m.node) + " has left");
  membership_.leaving.clear();
  change_membership(now, out);
}

void Coordinator::on_finished(NodeId from, WorkerId worker, Instant now, Outbox& out) {
  if (worker == kNoWorker) return acknowledged(from, out);
  if (phase_ != Phase::running || gone_.contains(from) || interrupted_.contains(from)) return;
  if (!owns(from, worker)) {
    on_failed(nonsense(from, "the end of another node's worker"), options_.self, now, out);
    return;
  }
  if (finished_.empty()) finishing_since_ = now;
  finished_.insert(worker);
  if (finished_.size() < membership_.workers()) return;
  end(How::well, winds_up_.empty() ? "all workers are done" : winds_up_, now, out);
}

void Coordinator::on_want_block(const WantBlock& want, Instant now, Outbox& out) {
  if (!winds_up_.empty() || pauses_) {
    const bool cut =
        !plan_ || plan_->first < want.pass || schedulers_.at(plan_->second).any_left(want.pass);
    out.send(node_of(want.worker, membership_), Kind::give_block,
             GiveBlock{want.worker, want.pass, {}, cut}.encode());
    return;
  }
  if (!plan_ || plan_->first < want.pass) {
    early_.push_back(want);
    return;
  }
  BlockScheduler& scheduler = schedulers_.at(plan_->second);
  const auto blocks = static_cast<uint32_t>(scheduler.plan().blocks.size());
  if (want.pass == plan_->first &&
      (want.blocks != blocks || want.plan_hash != scheduler.plan_hash())) {
    const NodeId node = node_of(want.worker, membership_);
    end(How::failed,
        name_of(node) + " cuts the training data into " + std::to_string(want.blocks) +
            " blocks and " + name_of(options_.self) + " into " + std::to_string(blocks) +
            (want.blocks == blocks ? " others" : "") + ": are the data files the same?",
        now, out);
    return;
  }
  const auto given = scheduler.several(want.worker, want.pass, want.seed, want.holds, want.most);
  in_hand_.insert(given.begin(), given.end());
  out.send(node_of(want.worker, membership_), Kind::give_block,
           GiveBlock{want.worker, want.pass, given}.encode());
}

void Coordinator::on_plan(uint32_t pass, std::shared_ptr<const BlockPlan> plan, Instant now,
                          Outbox& out) {
  if (phase_ != Phase::running || (plan_ && plan_->first >= pass)) return;
  const uint64_t hash = hash_of(*plan);
  const uint32_t each = membership_.members.front().workers;
  schedulers_.try_emplace(hash, std::move(plan), membership_.workers(), each, *begun_with_);
  plan_ = {pass, hash};
  for (const WantBlock& want : std::exchange(early_, {})) {
    if (phase_ == Phase::running) on_want_block(want, now, out);
  }
}

void Coordinator::on_blocks_done(const BlocksDone& done) {
  for (const BlockDone& block : done.blocks) {
    progress_log_.add(done.pass, block);
    in_hand_.erase(block.block);
  }
}

void Coordinator::on_reduce_part(NodeId from, ReducePart part, Instant now, Outbox& out) {
  const WorkerId worker = part.worker;
  const uint32_t round = part.round;
  const auto closes = part.closes;
  cut_ = cut_ || part.cut;
  if (worker == WorkerId{0}) restart_points_ = std::move(part.restart_points);
  Reducer::Result result = reducer_->add(worker, round, std::move(part.values), now);
  if (!result.error.empty()) {
    on_failed({Failed::What::worker, worker.value, result.error}, from, now, out);
  } else if (result.sum) {
    ReduceSum sum{round, closes, {}, !winds_up_.empty()};
    if (closes) pauses_ = false;
    if (std::exchange(cut_, false)) sum.closes.reset();
    if (sum.closes && *sum.closes == progress_log_.pass()) {
      sum.totals = progress_log_.close(std::move(*result.sum), elapsed(now).seconds(),
                                       std::exchange(restart_points_, {}));
    } else {
      sum.totals.reduced = std::move(*result.sum);
    }
    send_all(Kind::reduce_sum, sum.encode(), out);
  }
}

void Coordinator::on_failed(const Failed& failed, NodeId from, Instant now, Outbox& out) {
  if (phase_ == Phase::ending || phase_ == Phase::over) return;
  if (phase_ != Phase::gathering && from != options_.self && !membership_.has(from)) {
    joined_.erase(from);
    out.say(Level::warning, name_of(from) + " wanted to join and failed: " + failed.text);
    return;
  }
  const Verdict verdict = judge_failure(failed, from, options_.self);
  if (phase_ == Phase::gathering && failed.of_worker()) {
    if (!doom_) doom_ = {from, verdict.reason, now, failed.code};
    return end_if_doomed(now, out);
  }
  const How how = may_pass(failed) ? How::for_now : How::failed;
  if (verdict.gone && phase_ != Phase::gathering)
    return remove(*verdict.gone, verdict.reason, now, out, how, failed.code);
  end(how, verdict.reason, now, out, failed.code);
}

void Coordinator::on_lost(NodeId node, const std::string& why, Instant now, Outbox& out) {
  const bool asked = joined_.erase(node) > 0;
  if (phase_ == Phase::gathering) {
    if (!asked || doom_) return;
    out.say(Level::warning,
            name_of(node) + " went away before the start (" + why + "): waiting for it again");
  } else if (phase_ == Phase::ending) {
    acknowledged(node, out);
  } else if (membership_.has(node)) {
    unlinked_.insert(node);
    if (options_.goes_on) return void(interrupted_.insert(node));  // a roll call follows
    on_failed({Failed::What::lost, node.value, why}, options_.self, now, out);
  }
}

void Coordinator::on_tick(Instant now, Outbox& out, const std::set<NodeId>& reading,
                          std::optional<Instant> all_heard) {
  const Duration passed = now - phase_since_;
  const auto late = phase_ == Phase::connecting ? unready() : std::vector<NodeId>();
  const bool reads = std::ranges::any_of(late, [&](NodeId n) { return reading.contains(n); });
  if (reads || held_ || wants_membership_) excused_until_ = now;
  if (phase_ == Phase::gathering && doom_) {
    end_if_doomed(now, out);
  } else if (phase_ == Phase::gathering && !wants_membership_) {
    if (passed < options_.join_timeout) return say_absent(now, out);
    end(How::for_now, judge_absence(absent(), options_).reason, now, out);
  } else if (phase_ == Phase::connecting &&
             now - std::max(phase_since_, excused_until_) >= options_.join_timeout) {
    const std::string reason = judge_unready(late, options_).reason;
    if (!options_.goes_on) return end(How::for_now, reason, now, out);
    // Nobody can tell from here which of them is in the others' way: the newest is to join again.
    phase_since_ = now;
    if (late.back() != options_.self) remove(late.back(), reason, now, out);
  } else if (phase_ == Phase::connecting) {
    say_unready(reading, now, out);
  } else if (phase_ == Phase::ending && passed >= options_.end_wait) {
    return end_host(out);
  } else if (phase_ == Phase::ending) {
    for (const NodeId node : unaware_) out.send(node, Kind::end, end_);
  }
  const TimeLimit& limit = options_.time_limit;
  if (phase_ == Phase::running && limit.seconds > 0 && winds_up_.empty() &&
      (elapsed(now) - progress_log_.history().resumed_at).seconds() >= limit.seconds) {
    out.say(Level::warning,
            "the time is up (train.time = \"" + limit.name() + "\"): ending in order");
    wind_up("ended early: its time was up", now, out);
  }
  const bool moved = !membership_.leaving.empty() && need_leavers_.empty();
  if (phase_ == Phase::running && moved && !wants_membership_) send_start(now, out);
  let_leave(all_heard.value_or(now), now, out);
  if (wants_membership_ && options_.keeper == MembershipStorage::store &&
      now - asked_for_membership_ >= seconds(1)) {
    wants_membership_ = false;  // the membership store may have missed it
    change_membership(now, out);
  }
}

void Coordinator::give_up(const std::string& reason, Instant now, Outbox& out, ErrorCode code) {
  end(How::for_now, reason, now, out, code);
}

void Coordinator::end(How how, const std::string& reason, Instant now, Outbox& out,
                      ErrorCode code) {
  phase_ = Phase::ending;
  phase_since_ = now;
  const bool ok = how == How::well;
  end_ = End{ok, 0, reason, ok ? !winds_up_.empty() : how == How::for_now, code}.encode();
  std::set<NodeId> all;
  for (const auto& [node, join] : joined_) all.insert(node);
  for (size_t seat = 0; seat < membership_.parties(); ++seat)
    all.insert(membership_.party(seat).node);
  for (const NodeId node : all) {
    if (node == options_.self || unlinked_.contains(node)) continue;
    out.send(node, Kind::end, end_);
    unaware_.insert(node);
  }
  if (unaware_.empty()) end_host(out);
}

void Coordinator::acknowledged(NodeId node, Outbox& out) {
  if (phase_ != Phase::ending) return;
  unaware_.erase(node);
  if (unaware_.empty()) end_host(out);
}

void Coordinator::end_host(Outbox& out) {
  phase_ = Phase::over;
  out.send(options_.self, Kind::end, end_);
}

Heartbeat Coordinator::waits(Instant now) const {
  Heartbeat waits;
  waits.elapsed = elapsed(now);
  waits.winds_up = !winds_up_.empty();
  if (phase_ != Phase::running) return waits;
  if (!early_.empty()) {
    waits.blocks_wait_for =
        name_of(options_.self) + ", which has not yet cut the training data into blocks";
  }
  const auto reduce = reducer_->waiting();
  if (reduce && now - reduce->since >= kWorthTelling) {
    waits.reduce_waits_for =
        "reduce " + std::to_string(reduce->round) + " of " + names_of(reduce->missing, membership_);
  }
  if (!finished_.empty() && now - finishing_since_ >= kWorthTelling) {
    std::vector<WorkerId> missing;
    for (uint32_t w = 0; w < membership_.workers(); ++w) {
      if (!finished_.contains(WorkerId{w})) missing.push_back(WorkerId{w});
    }
    waits.finish_waits_for = names_of(missing, membership_) + " to finish";
  }
  return waits;
}

void Coordinator::send_all(Kind kind, const Bytes& body, Outbox& out) const {
  for (const Member& m : membership_.members) out.send(m.node, kind, body);
}

Duration Coordinator::elapsed(Instant now) const {
  return running_since_ ? elapsed_before_ + (now - *running_since_) : elapsed_before_;
}

bool Coordinator::owns(NodeId node, WorkerId worker) const {
  const auto rank = membership_.rank_of(node);
  if (!rank) return false;
  const Member& m = membership_.members[*rank];
  return worker.value >= m.first_worker.value && worker.value - m.first_worker.value < m.workers;
}

bool Coordinator::known_to_be_gone(NodeId node) const {
  if (!options_.goes_on || phase_ == Phase::gathering) return false;
  return gone_.contains(node) || !membership_.has(node);
}

}  // namespace hemiola
