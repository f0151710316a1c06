#include "hemiola/average/groups/controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/average/groups/member.h"

namespace hemiola {

GroupController::GroupController(GroupSender& sender, WorkerId self, GroupSettings settings,
                                 const GroupPlan& plan, uint32_t group)
    : sender_(sender),
      self_(self),
      settings_(settings),
      plan_(plan),
      group_(group),
      meetings_(static_cast<uint32_t>(plan.groups[group].size())) {
  for (const uint32_t w : plan_.groups[group]) members_.emplace_back().worker = WorkerId{w};
}

GroupController::MemberState* GroupController::find(WorkerId worker) {
  for (MemberState& p : members_) {
    if (p.worker == worker) return &p;
  }
  return nullptr;
}

GroupHead GroupController::head_of(GroupWork work, uint32_t initiator, uint32_t id) const {
  return {.from = self_, .plan = plan_.number, .work = work, .group = initiator, .id = id};
}

void GroupController::send(Kind kind, GroupHead head, WorkerId to,
                           std::span<const std::byte> tail) {
  head.to = to;
  sender_.send(kind, head, tail);
}

void GroupController::on_message(const GroupMessage& message, Instant now) {
  const GroupHead& head = message.head;
  MemberState* member = find(head.from);
  if (!member) {
    on_other_controller(message, now);
  } else if (message.kind == Kind::member_ready) {
    on_ready(*member, message, now);
  } else if (message.kind == Kind::done) {
    on_done(*member, head, now);
  } else if (message.kind == Kind::ended) {
    on_ended(*member, head);
  } else {
    refuse("an unexpected message from a member to its controller");
  }
  announce_drained();
}

void GroupController::on_ready(MemberState& member, const GroupMessage& message, Instant now) {
  const auto tail = decode_or_refuse<ReadyTail>(message.tail);
  if (tail.sequence <= member.sequence) refuse("a duplicate ready message");
  member.sequence = tail.sequence;
  member.pass = tail.pass;
  member.idle = tail.idle > 0;
  member.ready = !member.idle;
  member.ready_since = now;
  if (member.ready && member.released) {
    member.computed = member.computed + (now - *member.released);
    ++member.steps;
  }
  member.released.reset();
  pass_ = std::max(pass_, tail.pass);
  try_begin_round(now);
  if (member.ready && settings_.patience.ns > 0) next_timer_ = now + settings_.patience;
}

std::vector<uint32_t> GroupController::available_members() const {
  std::vector<uint32_t> available;
  for (uint32_t i = 0; i < size(); ++i) {
    if (members_[i].ready || is_idle(members_[i])) available.push_back(i);
  }
  return available;
}

GroupState GroupController::state(Instant now) const {
  GroupState s{.members = size(), .quorum = settings_.quorum};
  for (const MemberState& p : members_) {
    s.ready += p.ready;
    s.idle += is_idle(p);
    const bool late = settings_.patience.ns > 0 && now - p.ready_since >= settings_.patience;
    s.timed_out = s.timed_out || (p.ready && late);
  }
  s.is_split = meetings_.is_split(available_members());
  s.mean_requested = trade_ && trade_->stage == TradeStage::wanted;
  return s;
}

void GroupController::try_begin_round(Instant now) {
  if (open_round_ || frozen_) return;
  CloseDecision decision = decide_close(state(now));
  if (!decision.close) return;
  reasons_.push_back(std::move(decision.reason));
  begin_round();
}

void GroupController::begin_round() {
  ++round_;
  open_round_ = OpenRound{.participants = {}, .left = 0, .trades = trades_, .in_trade = running()};
  meetings_.record_round(available_members());
  std::vector<Participant> participants;
  for (MemberState& p : members_) {
    const bool is_available = p.ready || is_idle(p);
    if (!is_available && !settings_.overwrites_late_members) continue;
    participants.push_back({p.worker, is_available ? p.sequence : GroupMember::kOverwritten});
    p.was_ready = p.ready;
    p.has_deltas = false;
    p.round = round_;
    ++open_round_->left;
    if (is_available) open_round_->participants.push_back(p.worker);
  }
  const Bytes tail = encode(participants);
  for (const Participant& participant : participants) {
    send(Kind::begin_round, head_of(GroupWork::round, group_, round_), participant.worker,
         tail.span());
  }
}

void GroupController::on_done(MemberState& member, const GroupHead& head, Instant now) {
  if (head.work == GroupWork::round) {
    if (!open_round_ || head.id != round_ || member.round != round_ || member.has_deltas) {
      refuse("an unexpected or duplicate done message for a round");
    }
    member.has_deltas = true;
    if (--open_round_->left == 0) end_round(now);
    return;
  }
  const bool is_expected = trade_ && trade_->stage == TradeStage::running &&
                           head.group == trade_->initiator && head.id == trade_->id &&
                           !member.has_trade_deltas;
  if (!is_expected) refuse("an unexpected or duplicate done message for a trade");
  member.has_trade_deltas = true;
  --trade_->left;
  try_close_trade();
}

// The mean is kept only if no trade ran during the round, because it might otherwise include only
// some of the trade's deltas. While this group is trading, the owners keep their previous mean.
void GroupController::end_round(Instant now) {
  const OpenRound round = std::move(*std::exchange(open_round_, std::nullopt));
  const bool is_trading = trade_ && trade_->stage != TradeStage::wanted;
  const uint32_t keeps_mean = !is_trading && !round.in_trade && round.trades == trades_;
  if (keeps_mean) mean_ = Mean{round_, round.participants};
  for (MemberState& p : members_) {
    if (p.round != round_) continue;
    send(Kind::close, head_of(GroupWork::round, group_, round_), p.worker,
         std::as_bytes(std::span(&keeps_mean, 1)));
    if (!p.was_ready) continue;
    p.ready = false;
    p.released = now;
  }
  if (frozen_) decline_wanted_trade();
  if (trade_ && trade_->stage == TradeStage::wanted && mean_) {
    send_owners(Kind::accept, *trade_);
    run_trade();
  }
  if (settings_.trade_every > 0 && ++rounds_since_trade_ >= settings_.trade_every) propose();
  try_begin_round(now);
}

// The members of a group in which a trade is wanted may all have been told that it is drained. Only
// the other group's open proposal then keeps the pass from ending during this group's round, so the
// proposal is declined after that round.
void GroupController::freeze() {
  frozen_ = true;
  if (!open_round_) decline_wanted_trade();
}

void GroupController::decline_wanted_trade() {
  if (!trade_ || trade_->stage != TradeStage::wanted) return;
  send(Kind::busy, head_of(GroupWork::trade, trade_->initiator, trade_->id),
       controller_of(trade_->other));
  trade_.reset();
}

void GroupController::on_ended(MemberState& member, const GroupHead& head) {
  if (head.work == GroupWork::round) {
    // An idle member may be in the next round before this arrives.
    if (head.id > member.round || head.id <= member.last_confirmed_round)
      refuse("an unexpected confirmation of the end of a round");
    member.last_confirmed_round = head.id;
    return;
  }
  const bool is_expected = trade_ && trade_->stage == TradeStage::closed &&
                           head.group == trade_->initiator && head.id == trade_->id &&
                           !member.confirmed_trade;
  if (!is_expected) refuse("an unexpected confirmation of the end of a trade");
  member.confirmed_trade = true;
  --trade_->left;
  try_end_trade();
}

bool GroupController::is_drained() const {
  if (open_round_ || trade_) return false;
  return std::all_of(members_.begin(), members_.end(),
                     [](const MemberState& p) { return p.last_confirmed_round == p.round; });
}

// Members get `drained` only when nothing that this group began is in flight. When all workers are
// idle, nothing is therefore in flight anywhere.
void GroupController::announce_drained() {
  if (!is_drained()) return;
  for (MemberState& p : members_) {
    if (!is_idle(p) || p.drained == p.sequence) continue;
    p.drained = p.sequence;
    send(Kind::drained, head_of(GroupWork::round, group_, p.sequence), p.worker);
  }
}

std::string GroupController::waits_for() const {
  std::string text;
  for (const MemberState& p : members_) {
    if (p.ready || is_idle(p)) continue;
    text += fmt::format("{}{}", text.empty() ? "worker " : ", ", p.worker.value);
  }
  return text.empty() ? "its group's exchange" : text;
}

}  // namespace hemiola
