#include "hemiola/core/node_core.h"

#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/core/finite.h"

namespace hemiola {
namespace {

// The state that workers share lives as long as a view, and knows nodes by seat.
bool is_shared_state(StateMachineId id) {
  return id == StateMachineId::table || id == StateMachineId::average;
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
  size_t next_send = out.sends.size();
  size_t next_notice = out.notices.size();
  deliver(event, now, out);
  for (;;) {
    if (next_notice < out.notices.size()) {
      const Notice told = out.notices[next_notice++];
      notice(told, now, out);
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
  if (std::holds_alternative<Parting>(notice)) parting_ = true;
  const auto* changed = std::get_if<MembershipChanged>(&notice);
  if (changed) {
    membership_ = changed->membership;
    renumbers_ = false;
    for (uint32_t seat = 0; seat < membership_.parties(); ++seat) {
      renumbers_ |= membership_.party(seat).node != NodeId{seat};
    }
    parting_ = false;
    held_.clear();
    if (prepared_ && !state_failed_ && renew_ && membership_.has(self_)) renew_(membership_);
  }
  Event told{notice};
  everyone(told, now, out);
  if (!changed) return;
  for (Envelope& envelope : std::exchange(early_, {})) {
    Event again{MessageArrived{std::move(envelope)}};
    deliver(again, now, out);
  }
}

void NodeCore::deliver(Event& event, Instant now, Outbox& out) {
  if (auto* came = std::get_if<MessageArrived>(&event)) {
    arrived(*came, now, out);
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    give(fired->target, event, now, out);
  } else if (auto* posted = std::get_if<CallPosted>(&event)) {
    give(posted->call->target, event, now, out);
  } else if (std::holds_alternative<Notice>(event)) {
    everyone(event, now, out);
  } else if (std::holds_alternative<PeerUp>(event) || std::holds_alternative<PeerLost>(event)) {
    everyone(event, now, out);
  } else {
    const auto* data = std::get_if<Prepared>(&event);
    if (data && data->error.empty()) prepared(now, out);
    give(StateMachineId::cluster, event, now, out);
  }
}

void NodeCore::prepared(Instant now, Outbox& out) {
  if (std::exchange(prepared_, true)) return;
  if (renew_ && membership_.has(self_)) renew_(membership_);
  for (auto& [target, event] : std::exchange(held_, {})) {
    if (machine(target)) give(target, event, now, out);
  }
}

bool NodeCore::awaited(StateMachineId id) const { return !prepared_ && is_shared_state(id); }

void NodeCore::arrived(MessageArrived& came, Instant now, Outbox& out) {
  Envelope& envelope = came.envelope;
  const StateMachineId target = machine_of(envelope.kind);
  // Others check the epoch themselves, or do without: a node joins before it has a view.
  if (is_shared_state(target) && envelope.generation != generation()) {
    if (envelope.generation > generation() && early_.size() < kMostEarly) {
      early_.push_back(std::move(envelope));
    } else {
      out.say(Level::debug, "dropped a message of another epoch");
    }
    return;
  }
  Event event{std::move(came)};
  give(target, event, now, out);
}

void NodeCore::give(StateMachineId target, Event& event, Instant now, Outbox& out) {
  if (awaited(target)) {
    held_.emplace_back(target, std::move(event));
    return;
  }
  const auto slot = static_cast<size_t>(target);
  if (slot >= machines_.size() || !machines_[slot]) {
    out.say(Level::warning, "dropped a message for a machine that this node does not run");
    return;
  }
  if (!is_shared_state(target)) return machines_[slot]->on(event, now, out);
  if (parting_ || state_failed_) return;
  const size_t sends_before = out.sends.size();
  try {
    give_to_shared_state(*machines_[slot], event, now, out);
  } catch (const NonFiniteValue& error) {
    state_failed_ = true;
    out.sends.resize(sends_before);
    Event failed{StateFailed{error.what(), error.code()}};
    give(StateMachineId::cluster, failed, now, out);
  }
}

// Translates between NodeIds and seats.
void NodeCore::give_to_shared_state(StateMachine& machine, Event& event, Instant now, Outbox& out) {
  const bool of_peer = std::holds_alternative<MessageArrived>(event) ||
                       std::holds_alternative<PeerUp>(event) ||
                       std::holds_alternative<PeerLost>(event);
  if (membership_.members.empty() || !(of_peer || renumbers_)) {
    return machine.on(event, now, out);
  }
  const auto to_seat = [this](NodeId& node) {
    const auto seat = membership_.seat_of(node);
    if (seat) node = NodeId{*seat};
    return seat.has_value();
  };
  bool known = true;
  if (auto* came = std::get_if<MessageArrived>(&event)) {
    known = to_seat(came->envelope.from) && to_seat(came->envelope.to);
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    known = to_seat(up->peer);
  } else if (auto* lost = std::get_if<PeerLost>(&event)) {
    known = to_seat(lost->peer);
  }
  if (!known) return;
  const size_t before = out.sends.size();
  machine.on(event, now, out);
  for (size_t i = before; i < out.sends.size(); ++i) {
    HEMIOLA_CHECK(out.sends[i].to.value < membership_.parties());
    out.sends[i].to = membership_.party(out.sends[i].to.value).node;
  }
}

void NodeCore::everyone(Event& event, Instant now, Outbox& out) {
  for (size_t i = 0; i < machines_.size(); ++i) {
    const auto id = static_cast<StateMachineId>(i);
    if (!machines_[i] && !awaited(id)) continue;
    Event own = event;
    give(id, own, now, out);
  }
}

}  // namespace hemiola
