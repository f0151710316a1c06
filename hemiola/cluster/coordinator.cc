#include "hemiola/cluster/coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/cluster/failures/verdict.h"
#include "hemiola/cluster/log_text.h"

namespace hemiola {
namespace {

Failed protocol_error(NodeId from, std::string what) {
  return {Failed::What::invalid_message, from.value, std::move(what)};
}

}  // namespace

void Coordinator::on_message(const Envelope& message, Instant now, Outbox& out) {
  if (phase_ == Phase::over) return;
  const NodeId from = message.from;
  const Bytes& body = message.body;
  if (message.kind == Kind::join) {
    if (const auto join = decode_join(body)) return on_join(from, *join, now, out);
    return out.log(Level::warning, name_of(from) + " sent an unreadable request to join");
  }
  const bool known = wants_to_join(from) || membership_.has(from);
  if (message.kind == Kind::failed) {
    const auto failed = try_decode<Failed>(body);
    // A node may fail before it has joined, for example while it loads its data.
    if (failed && (known || failed->what == Failed::What::worker)) {
      return on_failed(*failed, from, now, out);
    }
  } else if (message.kind == Kind::ask_leave) {
    const auto ask = try_decode<AskLeave>(body);
    if (ask && (known || from == options_.self)) return on_ask_leave(from, *ask, now, out);
  } else if (message.kind == Kind::finished) {
    const auto finished = try_decode<Finished>(body);
    if (finished && known) return on_finished(from, finished->worker, now, out);
  }
  if (!known || (phase_ != Phase::connecting && phase_ != Phase::running)) return;
  // The node is being removed, or earlier messages from it may have been lost. Its messages count
  // again only under the next membership.
  if (planner_.ignores(from)) return;
  if (!on_member_message(message, now, out)) {
    on_failed(protocol_error(from, "an invalid message"), options_.self, now, out);
  }
}

// Handles the messages that belong to the current membership. Returns false for anything else.
bool Coordinator::on_member_message(const Envelope& message, Instant now, Outbox& out) {
  const NodeId from = message.from;
  switch (message.kind) {
    case Kind::ready: {
      const auto ready = try_decode<Ready>(message.body);
      if (ready) on_ready(from, *ready, now, out);
      return ready.has_value();
    }
    case Kind::want_block: {
      const auto want = try_decode<WantBlock>(message.body);
      if (!want || !owns(from, want->worker)) return false;
      if (const auto other = work_.on_want_block(*want, now, out)) {
        on_other_data(other->node, other->error, now, out);
      }
      return true;
    }
    case Kind::reduce_part: {
      auto part = try_decode<ReducePart>(message.body);
      if (!part || !owns(from, part->worker) || !work_.covers(*part)) return false;
      const WorkerId worker = part->worker;
      const std::string error = work_.on_reduce_part(std::move(*part), now, out);
      if (!error.empty()) on_failed({Failed::What::worker, worker.value, error}, from, now, out);
      return true;
    }
    case Kind::link_measured: {
      const auto measured = try_decode<LinkMeasured>(message.body);
      if (measured) standbys_.on_link_measured(from, *measured, now);
      return measured.has_value();
    }
    default:
      return false;
  }
}

void Coordinator::lead(const Membership& membership, Duration elapsed, Instant changed_at,
                       Instant now, Outbox& out) {
  membership_ = membership;
  // The job may have ended while the membership was being stored.
  if (is_ending()) return;
  phase_ = Phase::connecting;
  phase_since_ = now;
  ready_.clear();
  need_leavers_.clear();
  dismissed_.clear();
  disconnected_.clear();
  const bool is_first = membership.generation <= Generation{1};
  work_.set_clock(elapsed, is_first ? std::nullopt : std::optional(now));
  work_.on_membership_changed(changed_at);
  planner_.on_membership_changed(out);
  standbys_.on_membership_changed(now);
  if (membership.nodes() < options_.min_nodes && !is_shutting_down()) {
    out.log(Level::warning, "too few nodes are left (cluster.min_nodes): saving the progress");
    shut_down_gracefully("too few nodes are left", out);
  }
  propose_membership(now, out);
}

void Coordinator::expect(std::vector<Member> started, Instant now, Outbox& out) {
  gate_.set_started(std::move(started));
  propose_membership(now, out);
}

void Coordinator::take_over(const Membership& membership, Duration elapsed, Instant now) {
  membership_ = membership;
  work_.set_clock(elapsed, now);
  phase_ = Phase::connecting;
  phase_since_ = now;
}

void Coordinator::on_ready(NodeId from, const Ready& ready, Instant now, Outbox& out) {
  // A node that needed the leaving nodes sends a second message when it no longer does. That may
  // arrive before the other nodes are ready.
  if (!ready.needs_leaving_nodes) need_leavers_.erase(from);
  if (phase_ == Phase::running || !ready_.emplace(from, ready.data).second) return;
  if (ready.needs_leaving_nodes) need_leavers_.insert(from);
  refuse_different_members(from, now, out);
  if (is_ending() || !ready_.contains(from)) return;
  work_.on_ready(ready);
  if (ready_.size() < membership_.participants()) return;
  if (membership_.begun && work_.log().history().empty()) {
    return end(Result::retryable,
               std::string(kModelIsLost) + "; continue from the last checkpoint with --resume", now,
               out, ErrorCode::state_lost);
  }
  // This is checked before any worker starts, so that rows that were reset to their initial values
  // never get into a checkpoint or the saved model.
  if (work_.rows_recovered().initial > 0 && !options_.allow_row_reset) {
    return end(Result::retryable,
               fmt::format("{} rows were lost with all nodes that had them, and no checkpoint has "
                           "them; start the job again, or set cluster.allow_row_reset=true to "
                           "reset lost rows to their initial values and continue",
                           work_.rows_recovered().initial),
               now, out, ErrorCode::rows_lost);
  }
  // Rolling back only the lost rows would leave them behind the job's progress. A resumed run rolls
  // back all rows and the progress together.
  if (work_.rows_recovered().lost() > 0 && options_.needs_every_update &&
      !options_.allow_row_reset) {
    return end(Result::retryable,
               "some rows were lost with all nodes that had them, so they would lack "
               "finished work; continue from the last checkpoint with --resume",
               now, out, ErrorCode::state_lost);
  }
  phase_ = Phase::running;
  phase_since_ = now;
  work_.start(now);
  send_start(now, out);
}

// If members still need the state of leaving nodes, this is called a second time when those nodes
// may exit.
void Coordinator::send_start(Instant now, Outbox& out) {
  const Bytes start =
      encode(Start{.progress_log = work_.log(), .needs_leaving_nodes = !need_leavers_.empty()});
  for (size_t i = 0; i < membership_.participants(); ++i) {
    out.send(membership_.participant(i).node, Kind::start, start);
  }
  if (need_leavers_.empty()) {
    for (const Member& m : std::exchange(membership_.leaving, {})) {
      out.log(Level::warning, name_of(m.node) + " has left");
    }
  }
  propose_membership(now, out);
}

void Coordinator::on_plan(uint32_t pass, std::shared_ptr<const BlockPlan> plan, Instant now,
                          Outbox& out) {
  if (phase_ != Phase::running) return;
  if (const auto other = work_.on_plan(pass, std::move(plan), now, out)) {
    on_other_data(other->node, other->error, now, out);
  }
}

void Coordinator::on_other_data(NodeId node, const std::string& error, Instant now, Outbox& out) {
  if (membership_.begun) return remove(node, error, now, out, Result::failed);
  end(Result::failed, error, now, out);
}

void Coordinator::refuse_different_members(NodeId last_ready, Instant now, Outbox& out) {
  for (size_t i = 0; i < membership_.participants() && !is_ending(); ++i) {
    const Member member = membership_.participant(i);
    if (!ready_.contains(member.node) || (last_ready != member.node && last_ready != options_.self))
      continue;
    const std::optional<End> refused = refusal_of(member, ready_.at(member.node), out);
    if (!refused) continue;
    // If the first processes of one machine differ, the program is to blame.
    if (!membership_.begun && member.domain.machine == options_.domain.machine)
      return end(Result::failed, refused->reason, now, out, ErrorCode::disputed);
    ready_.erase(member.node);  // so work does not start under this membership
    out.send(member.node, Kind::end, encode(*refused));
    remove(member.node, refused->reason, now, out, Result::failed, ErrorCode::differs);
  }
}

std::optional<End> Coordinator::refusal_of(const Member& member, const DataFingerprint& data,
                                           Outbox& out) {
  const auto own = ready_.find(options_.self);
  if (own == ready_.end()) return std::nullopt;
  End refused{false, member.instance, judge_data(member.node, data, options_.self, own->second),
              false, ErrorCode::differs};
  const bool has_same_model = refused.reason.empty();
  Fingerprints compared = own->second.fingerprints;
  if (options_.restarts_from_checkpoint && !membership_.begun &&
      member.node.value < options_.nodes && phase_ != Phase::running)
    std::erase_if(compared, [](const auto& one) { return one.kind == Fingerprint::Kind::code; });
  if (const Fingerprint* other = first_difference(compared, data.fingerprints)) {
    const Member self{options_.self, options_.address};
    const std::string text = difference_text(*other, member.description(), self.description());
    const bool is_code = other->kind == Fingerprint::Kind::code;
    // Other code or precision explains another model, which in turn explains other weights.
    if (options_.warns_of_mismatch && other->kind != Fingerprint::Kind::precision) {
      if (warned_of_.insert(member.instance).second) out.log(Level::warning, text);
    } else if (has_same_model || is_code || other->kind == Fingerprint::Kind::precision) {
      refused.reason = text + how_to_tolerate(*other);
      if (is_code) refused.expected_code = {*other};
    }
  }
  return refused.reason.empty() ? std::nullopt : std::optional(refused);
}

void Coordinator::on_finished(NodeId from, WorkerId worker, Instant now, Outbox& out) {
  if (worker == kNoWorker) return on_end_confirmed(from, out);
  if (phase_ != Phase::running || planner_.ignores(from)) return;
  if (!owns(from, worker)) {
    return on_failed(protocol_error(from, "a completion message for another node's worker"),
                     options_.self, now, out);
  }
  if (!work_.on_finished(worker)) return;
  if (membership_.nodes() < options_.min_nodes)
    return end_after_removal(membership_.nodes(), now, out);
  end(Result::succeeded, shutdown_reason_.empty() ? "all workers are done" : shutdown_reason_, now,
      out);
}

void Coordinator::on_failed(const Failed& failed, NodeId from, Instant now, Outbox& out) {
  if (is_ending()) return;
  const bool is_dispensable = phase_ != Phase::gathering || may_begin_without(from);
  if (is_dispensable && from != options_.self && !membership_.has(from)) {
    planner_.drop_joining(from);
    out.log(Level::warning, name_of(from) + " failed while joining: " + failed.text);
    return;
  }
  const Verdict verdict = judge_failure(failed, from, options_.self);
  if (phase_ == Phase::gathering && failed.of_worker()) {
    if (!early_failure_) early_failure_ = {from, verdict.reason, now, failed.code};
    return end_after_early_failure(now, out);
  }
  const Result result = is_retryable(failed) ? Result::retryable : Result::failed;
  if (verdict.removable_node && phase_ != Phase::gathering) {
    return remove(*verdict.removable_node, verdict.reason, now, out, result, failed.code);
  }
  end(result, verdict.reason, now, out, failed.code);
}

void Coordinator::on_lost(NodeId node, const std::string& why, Instant now, Outbox& out) {
  const bool was_joining = planner_.drop_joining(node);
  if (phase_ == Phase::gathering) {
    if (!was_joining || early_failure_ || gate_.is_supervised()) return;
    out.log(Level::warning, name_of(node) + " disconnected before the job started (" + why +
                                "): waiting for it to reconnect");
  } else if (phase_ == Phase::ending) {
    on_end_confirmed(node, out);
  } else if (membership_.has(node)) {
    disconnected_.insert(node);
    if (options_.survives_failures) return planner_.mark_interrupted(node);  // a roll call follows
    on_failed({Failed::What::lost, node.value, why}, options_.self, now, out);
  }
}

void Coordinator::on_tick(Instant now, Outbox& out, std::optional<Instant> all_heard) {
  log_long_wait(awaited(), now, out);
  const Duration in_phase = now - phase_since_;
  const auto unready_nodes = phase_ == Phase::connecting ? unready() : std::vector<NodeId>();
  if (planner_.is_blocked()) excused_until_ = now;
  if (phase_ == Phase::gathering && early_failure_) {
    end_after_early_failure(now, out);
  } else if (phase_ == Phase::gathering && !planner_.is_pending()) {
    if (gate_.is_supervised() || !gate_.lacks_nodes() || in_phase < options_.join_timeout)
      return propose_first_membership(now, out);
    end(Result::retryable, judge_absence(gate_.absent(), options_).reason, now, out);
  } else if (phase_ == Phase::connecting &&
             now - std::max(phase_since_, excused_until_) >= options_.join_timeout) {
    const std::string reason = judge_unready(unready_nodes, options_).reason;
    if (!options_.survives_failures) return end(Result::retryable, reason, now, out);
    // It is not known which of these nodes holds up the others, so the newest one is removed.
    phase_since_ = now;
    if (unready_nodes.back() != options_.self) remove(unready_nodes.back(), reason, now, out);
  } else if (phase_ == Phase::ending && in_phase >= options_.end_wait) {
    return end_own_node(out);
  } else if (phase_ == Phase::ending) {
    for (const NodeId node : unconfirmed_) out.send(node, Kind::end, end_message_);
  }
  const TimeLimit& limit = options_.time_limit;
  if (phase_ == Phase::running && limit.seconds > 0 && shutdown_reason_.empty() &&
      (elapsed(now) - work_.log().history().resumed_at).seconds() >= limit.seconds) {
    out.log(Level::warning, "the time limit was reached (train.time = \"" + limit.name() +
                                "\"): shutting down gracefully");
    shut_down_gracefully("ended early: the time limit was reached", out);
  }
  const bool leavers_may_go = !membership_.leaving.empty() && need_leavers_.empty();
  if (phase_ == Phase::running && leavers_may_go && !planner_.is_pending()) send_start(now, out);
  let_nodes_leave(all_heard.value_or(now), now, out);
  if (planner_.expire_proposal(now)) propose_membership(now, out);
}

void Coordinator::shut_down_gracefully(const std::string& reason, Outbox& out) {
  if (!shutdown_reason_.empty()) return;
  shutdown_reason_ = reason;
  out.log(Level::info, "the job is ending: each worker finishes its current block");
  work_.stop(out);
}

void Coordinator::end(Result result, const std::string& reason, Instant now, Outbox& out,
                      ErrorCode code) {
  phase_ = Phase::ending;
  phase_since_ = now;
  const bool ok = result == Result::succeeded;
  const bool early = ok ? !shutdown_reason_.empty() : result == Result::retryable;
  end_message_ = encode(End{ok, 0, reason, early, code});
  std::set<NodeId> recipients;
  for (const auto& [node, join] : planner_.joining()) recipients.insert(node);
  for (size_t i = 0; i < membership_.participants(); ++i)
    recipients.insert(membership_.participant(i).node);
  for (const NodeId node : recipients) {
    if (node == options_.self || disconnected_.contains(node)) continue;
    out.send(node, Kind::end, end_message_);
    unconfirmed_.insert(node);
  }
  if (unconfirmed_.empty()) end_own_node(out);
}

void Coordinator::on_end_confirmed(NodeId node, Outbox& out) {
  if (phase_ != Phase::ending) return;
  unconfirmed_.erase(node);
  if (unconfirmed_.empty()) end_own_node(out);
}

void Coordinator::end_own_node(Outbox& out) {
  phase_ = Phase::over;
  out.send(options_.self, Kind::end, end_message_);
}

Heartbeat Coordinator::status(Instant now) const {
  Heartbeat heartbeat;
  heartbeat.elapsed = elapsed(now);
  heartbeat.shutting_down = !shutdown_reason_.empty();
  return heartbeat;
}

bool Coordinator::owns(NodeId node, WorkerId worker) const {
  const auto rank = membership_.rank_of(node);
  if (!rank) return false;
  const Member& m = membership_.members[*rank];
  return worker.value >= m.first_worker.value && worker.value - m.first_worker.value < m.workers;
}

}  // namespace hemiola
