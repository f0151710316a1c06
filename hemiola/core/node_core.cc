#include "hemiola/core/node_core.h"

#include <utility>

#include "hemiola/core/finite.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

bool is_shared_state(StateMachineId id) {
  return id == StateMachineId::table || id == StateMachineId::average ||
         id == StateMachineId::steps;
}

}  // namespace

void NodeCore::add(StateMachineId id, std::unique_ptr<StateMachine> machine) {
  HEMIOLA_CHECK(!machines_[static_cast<size_t>(id)]);
  machines_[static_cast<size_t>(id)] = std::move(machine);
}

void NodeCore::replace(StateMachineId id, std::unique_ptr<StateMachine> machine) {
  machines_[static_cast<size_t>(id)] = std::move(machine);
}

void NodeCore::on(Event event, Instant now, Outbox& out) {
  if (const auto* up = std::get_if<PeerUp>(&event)) unopened_links_.release(up->peer, out.sends);
  const size_t first_send = out.sends.size(), first_completion = out.completions.size();
  if (observer_) observer_->before_event(event, now);
  handle(event, now, out);
  if (observer_) {
    observer_->after_event(std::span(out.sends).subspan(first_send),
                           std::span(out.completions).subspan(first_completion));
  }
  for (const NodeId peer : unopened_links_.hold_back(out.sends, first_send)) {
    Event wanted{LinkWanted{peer}};
    dispatch(StateMachineId::cluster, wanted, now, out);
  }
}

void NodeCore::handle(Event& event, Instant now, Outbox& out) {
  size_t next_send = out.sends.size();
  size_t next_notice = out.notices.size();
  deliver(event, now, out);
  for (;;) {
    if (next_notice < out.notices.size()) {
      const Notice copy = out.notices[next_notice++];
      notice(copy, now, out);
    } else if (next_send < out.sends.size()) {
      if (out.sends[next_send].to != self_) {
        ++next_send;
        continue;
      }
      Outbox::Send own = std::move(out.sends[next_send]);
      out.sends.erase(out.sends.begin() + static_cast<ptrdiff_t>(next_send));
      Event arrived{MessageArrived{{self_, self_, generation(), own.kind, std::move(own.body)}}};
      deliver(arrived, now, out);
    } else {
      return;
    }
  }
}

void NodeCore::notice(const Notice& notice, Instant now, Outbox& out) {
  if (std::holds_alternative<StopWorkers>(notice)) stopping_workers_ = true;
  const auto* changed = std::get_if<MembershipChanged>(&notice);
  if (changed) {
    membership_ = changed->membership;
    renumbers_ = false;
    for (uint32_t position = 0; position < membership_.participants(); ++position) {
      renumbers_ |= membership_.participant(position).node != NodeId{position};
    }
    stopping_workers_ = false;
    unopened_links_.reset(changed->unopened_links);
    if (!state_failed_ && renew_ && membership_.has(self_)) renew_(membership_);
  }
  Event copy{notice};
  dispatch_to_all(copy, now, out);
  if (!changed) return;
  for (Envelope& envelope : std::exchange(early_messages_, {})) {
    Event again{MessageArrived{std::move(envelope)}};
    deliver(again, now, out);
  }
}

void NodeCore::deliver(Event& event, Instant now, Outbox& out) {
  if (auto* incoming = std::get_if<MessageArrived>(&event)) {
    arrived(*incoming, now, out);
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    dispatch(fired->target, event, now, out);
  } else if (auto* posted = std::get_if<CallPosted>(&event)) {
    dispatch(posted->call->target, event, now, out);
  } else if (std::holds_alternative<Notice>(event)) {
    dispatch_to_all(event, now, out);
  } else if (std::holds_alternative<PeerUp>(event) || std::holds_alternative<PeerLost>(event)) {
    dispatch_to_all(event, now, out);
  } else {
    dispatch(StateMachineId::cluster, event, now, out);
  }
}

void NodeCore::arrived(MessageArrived& incoming, Instant now, Outbox& out) {
  Envelope& envelope = incoming.envelope;
  const StateMachineId target = machine_of(envelope.kind);
  // The other state machines check the generation themselves where it matters. A joining node, for
  // example, does not know it yet.
  if (is_shared_state(target) && envelope.generation != generation()) {
    if (envelope.generation > generation() && early_messages_.size() < kMaxEarlyMessages) {
      early_messages_.push_back(std::move(envelope));
    } else {
      out.log(Level::debug, "dropped a message of another generation");
    }
    return;
  }
  Event event{std::move(incoming)};
  dispatch(target, event, now, out);
}

void NodeCore::dispatch(StateMachineId target, Event& event, Instant now, Outbox& out) {
  const auto slot = static_cast<size_t>(target);
  if (slot >= machines_.size() || !machines_[slot]) {
    out.log(Level::warning, "dropped a message for a state machine that this node does not run");
    return;
  }
  if (!is_shared_state(target)) return machines_[slot]->on(event, now, out);
  if (stopping_workers_ || state_failed_) return;
  const size_t sends_before = out.sends.size();
  try {
    dispatch_to_shared_state(*machines_[slot], event, now, out);
  } catch (const NonFiniteValue& error) {
    state_failed_ = true;
    out.sends.resize(sends_before);
    Event failed{StateFailed{error.what(), error.code()}};
    dispatch(StateMachineId::cluster, failed, now, out);
  }
}

// Translates between NodeIds and positions in the membership.
void NodeCore::dispatch_to_shared_state(StateMachine& machine, Event& event, Instant now,
                                        Outbox& out) {
  const bool names_peer = std::holds_alternative<MessageArrived>(event) ||
                          std::holds_alternative<PeerUp>(event) ||
                          std::holds_alternative<PeerLost>(event);
  if (membership_.members.empty() || !(names_peer || renumbers_)) {
    return machine.on(event, now, out);
  }
  const auto to_position = [this](NodeId& node) {
    const auto position = membership_.position_of(node);
    if (position) node = NodeId{*position};
    return position.has_value();
  };
  bool known = true;
  if (auto* incoming = std::get_if<MessageArrived>(&event)) {
    known = to_position(incoming->envelope.from) && to_position(incoming->envelope.to);
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    known = to_position(up->peer);
  } else if (auto* lost = std::get_if<PeerLost>(&event)) {
    known = to_position(lost->peer);
  }
  if (!known) return;
  const size_t before = out.sends.size();
  machine.on(event, now, out);
  for (size_t i = before; i < out.sends.size(); ++i) {
    HEMIOLA_CHECK(out.sends[i].to.value < membership_.participants());
    out.sends[i].to = membership_.participant(out.sends[i].to.value).node;
  }
}

void NodeCore::dispatch_to_all(Event& event, Instant now, Outbox& out) {
  for (size_t i = 0; i < machines_.size(); ++i) {
    const auto id = static_cast<StateMachineId>(i);
    if (!machines_[i]) continue;
    Event own = event;
    dispatch(id, own, now, out);
  }
}

}  // namespace hemiola
