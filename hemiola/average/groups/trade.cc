// The controller's part in trades with other groups.
#include <algorithm>
#include <utility>

#include "hemiola/average/groups/controller.h"

namespace hemiola {

// If the other group is busy, this one does not wait but tries another after its next round.
void GroupController::propose() {
  const auto groups = static_cast<uint32_t>(plan_.groups.size());
  if (trade_ || !mean_ || frozen_) return;
  const uint32_t other = trade_partner(group_, groups, round_, settings_.seed);
  if (other == group_) return;
  trade_ =
      Trade{.stage = TradeStage::proposed, .initiator = group_, .id = ++proposals_, .other = other};
  send_owners(Kind::propose, *trade_);
}

void GroupController::send_owners(Kind kind, const Trade& trade) {
  send(kind, head_of(GroupWork::trade, trade.initiator, trade.id), controller_of(trade.other),
       encode(OfferTail{size(), mean_->owners}).span());
}

void GroupController::read_owners(const GroupMessage& message, Trade& trade) const {
  const auto offer = decode_or_refuse<OfferTail>(message.tail);
  trade.other_size = offer.size;
  trade.other_owners = offer.owners;
  const auto& group = plan_.groups[trade.other];
  bool is_valid = trade.other_size == group.size() && !trade.other_owners.empty();
  for (size_t i = 0; i < trade.other_owners.size() && is_valid; ++i) {
    const WorkerId w = trade.other_owners[i];
    is_valid = std::binary_search(group.begin(), group.end(), w.value) &&
               (i == 0 || trade.other_owners[i - 1] < w);
  }
  if (!is_valid) refuse("a trade with workers of another group");
}

void GroupController::on_other_controller(const GroupMessage& message, Instant now) {
  const GroupHead& head = message.head;
  const uint32_t other = plan_.group_of(head.from);
  if (controller_of(other) != head.from || head.work != GroupWork::trade) {
    refuse("the sender is not the controller of its group");
  }
  if (message.kind == Kind::propose) return on_proposal(message, now);
  const bool is_current_trade =
      trade_ && trade_->other == other && trade_->initiator == head.group && trade_->id == head.id;
  const bool is_proposer = is_current_trade && trade_->initiator == group_;
  if (message.kind == Kind::busy && is_proposer && trade_->stage == TradeStage::proposed) {
    reasons_.push_back("another group was too busy to exchange means");
    trade_.reset();
  } else if (message.kind == Kind::accept && is_proposer && trade_->stage == TradeStage::proposed) {
    read_owners(message, *trade_);
    run_trade();
  } else if (message.kind == Kind::done && is_proposer && trade_->stage == TradeStage::running) {
    trade_->other_ready = true;
    try_close_trade();
  } else if (message.kind == Kind::close && is_current_trade && !is_proposer &&
             trade_->stage == TradeStage::running) {
    trade_->other_ready = true;
    try_close_trade();
  } else if (message.kind == Kind::ended && is_proposer && trade_->stage == TradeStage::closed) {
    trade_->other_ended = true;
    try_end_trade();
  } else {
    refuse("an unexpected message in a trade between groups");
  }
}

void GroupController::decline(GroupSender& sender, const GroupHead& proposal) {
  GroupHead head = proposal;
  std::swap(head.from, head.to);
  sender.send(Kind::busy, head);
}

// If two groups propose to each other at the same time, the proposal of the lower-numbered group
// wins. The other group drops its own, which is not answered.
void GroupController::on_proposal(const GroupMessage& message, Instant now) {
  const uint32_t other = plan_.group_of(message.head.from);
  if (message.head.group != other) refuse("a trade proposal on behalf of another group");
  Trade offered{.initiator = other, .id = message.head.id, .other = other};
  read_owners(message, offered);
  if (trade_ && trade_->stage == TradeStage::proposed && trade_->other == other) {
    if (group_ < other) return;
    trade_.reset();
  } else if (trade_ || frozen_) {
    return decline(sender_, message.head);
  }
  if (mean_) {
    trade_ = std::move(offered);
    send_owners(Kind::accept, *trade_);
    return run_trade();
  }
  const bool all_idle = std::all_of(members_.begin(), members_.end(),
                                    [&](const MemberState& p) { return is_idle(p); });
  if (!all_idle) return decline(sender_, message.head);
  offered.stage = TradeStage::wanted;
  trade_ = std::move(offered);
  try_begin_round(now);
}

void GroupController::run_trade() {
  ++trades_;
  rounds_since_trade_ = 0;
  trade_->stage = TradeStage::running;
  trade_->left = size();
  if (trade_->initiator == group_) reasons_.push_back("another group agreed to exchange means");
  const Bytes body = encode(
      TradeTail{mean_->round, size(), trade_->other_size, mean_->owners, trade_->other_owners});
  mean_.reset();
  for (MemberState& p : members_) {
    p.has_trade_deltas = p.confirmed_trade = false;
    send(Kind::trade, head_of(GroupWork::trade, trade_->initiator, trade_->id), p.worker,
         body.span());
  }
}

// The responding group reports that its members have added their deltas, and the proposing group
// then closes the trade for both.
void GroupController::try_close_trade() {
  if (trade_->left > 0) return;
  const bool is_proposer = trade_->initiator == group_;
  const GroupHead head = head_of(GroupWork::trade, trade_->initiator, trade_->id);
  if (!trade_->other_ready) {
    if (!is_proposer) send(Kind::done, head, controller_of(trade_->other));
    return;
  }
  if (is_proposer) send(Kind::close, head, controller_of(trade_->other));
  trade_->stage = TradeStage::closed;
  trade_->left = size();
  for (const MemberState& p : members_) send(Kind::close, head, p.worker);
}

void GroupController::try_end_trade() {
  if (trade_->left > 0) return;
  const bool is_proposer = trade_->initiator == group_;
  if (is_proposer && !trade_->other_ended) return;
  if (!is_proposer) {
    send(Kind::ended, head_of(GroupWork::trade, trade_->initiator, trade_->id),
         controller_of(trade_->other));
  }
  trade_.reset();
}

}  // namespace hemiola
