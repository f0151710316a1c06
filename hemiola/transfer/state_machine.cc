#include "hemiola/transfer/state_machine.h"

#include <algorithm>
#include <string>

namespace hemiola {
namespace {

constexpr Duration kAnswerTime = milliseconds(5000);  // while others wait for this node's workers

// Workers wait for the files of a model that they send.
bool holds_workers(const AskFile& ask) {
  return !ask.patient || ask.request.what != FileRequest::What::read;
}

std::string gone_text(NodeId node) {
  return "node " + std::to_string(node.value) + " has left the job before it had the whole file";
}

}  // namespace

template <class Which>
void FileStateMachine::give_up(const Which& which, Outbox& out) {
  std::erase_if(asked_, [&](const auto& at) {
    if (!which(at)) return false;
    out.complete(*at.second, "node " + std::to_string(at.second->to.value) + " does not answer",
                 ErrorCode::unavailable);
    return true;
  });
}

bool FileStateMachine::is_in_vain(const AskFile& ask) const {
  return changes_ && ask.request.what != FileRequest::What::read && !links_.contains(ask.to);
}

void FileStateMachine::on(Event& event, Instant now, Outbox& out) {
  if (auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<FileCall&>(*posted->call), now, out);
  } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, out);
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    links_.insert(up->peer);
    for (const auto& [id, ask] : asked_) {
      if (ask->to == up->peer || ask->to == kAnyNode) send(id, *ask, out);
    }
  } else if (auto* lost = std::get_if<PeerLost>(&event)) {
    links_.erase(lost->peer);
    give_up([&](const auto& at) { return !at.second->patient && at.second->to == lost->peer; },
            out);
    for (const auto& [id, ask] : asked_) {
      if (ask->to == kAnyNode) send(id, *ask, out);
    }
    // It asks again, if it lives.
    std::erase_if(requests_, [&](const auto& request) {
      const bool its = request.first.first == lost->peer;
      if (its) open_.erase(request.first);
      return its;
    });
  } else if (auto* notice = std::get_if<Notice>(&event)) {
    if (const auto* changed = std::get_if<MembershipChanged>(notice))
      on_membership(changed->membership, out);
    if (std::holds_alternative<Parting>(*notice)) {
      changes_ = true;
      give_up([&](const auto& at) { return is_in_vain(*at.second); }, out);
      for (const auto& [id, ask] : asked_) {
        if (holds_workers(*ask)) out.wake_at(StateMachineId::files, now + kAnswerTime, id);
      }
    }
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    if (changes_) give_up([&](const auto& at) { return at.first == fired->tag; }, out);
  }
  hand_out(out);
}

void FileStateMachine::on_call(FileCall& call, Instant now, Outbox& out) {
  if (call.op == FileCall::Op::ask) {
    auto& ask = static_cast<AskFile&>(call);
    if (is_in_vain(ask) ||
        (ask.to != kAnyNode && !membership_.members.empty() && !membership_.has(ask.to))) {
      return out.complete(ask, gone_text(ask.to), ErrorCode::unavailable);
    }
    asked_[++last_] = &ask;
    if (changes_ && holds_workers(ask))
      out.wake_at(StateMachineId::files, now + kAnswerTime, last_);
    send(last_, ask, out);
  } else if (call.op == FileCall::Op::next) {
    servers_.push_back(static_cast<NextFileRequest*>(&call));
  } else {
    auto& answer = static_cast<AnswerFile&>(call);
    open_.erase({answer.to, answer.id});
    out.send(answer.to, Kind::give_file, answer.answer.encode(answer.id));
    out.complete(call);
  }
}

// Whoever is asked twice answers twice at most, and the second answer is dropped.
void FileStateMachine::send(uint64_t id, const AskFile& ask, Outbox& out) const {
  if (ask.to == kAnyNode && links_.empty()) return;
  const NodeId to = ask.to == kAnyNode ? *links_.begin() : ask.to;
  out.send(to, Kind::ask_file, ask.request.encode(id));
}

void FileStateMachine::on_message(const Envelope& message, Outbox& out) {
  uint64_t id = 0;
  if (message.kind == Kind::ask_file) {
    auto request = FileRequest::decode(message.body, id);
    if (!request) return out.say(Level::warning, "dropped an unreadable request for a file");
    clients_.insert(message.from);
    const Id who{message.from, id};
    if (open_.insert(who).second) requests_.emplace_back(who, std::move(*request));
  } else if (message.kind == Kind::give_file) {
    auto answer = FileAnswer::decode(message.body, id);
    const auto at = answer ? asked_.find(id) : asked_.end();
    if (at == asked_.end()) return;  // answered twice
    at->second->answer = std::move(*answer);
    out.complete(*at->second);
    asked_.erase(at);
  }
}

void FileStateMachine::on_membership(const Membership& membership, Outbox& out) {
  membership_ = membership;
  changes_ = false;
  std::erase_if(asked_, [&](const auto& at) {
    const NodeId to = at.second->to;
    if (to == kAnyNode || membership.has(to)) return false;
    out.complete(*at.second, gone_text(to), ErrorCode::unavailable);
    return true;
  });
  std::erase_if(clients_, [&](NodeId client) {
    if (membership.has(client) || links_.contains(client)) return false;
    std::erase_if(open_, [&](const Id& id) { return id.first == client; });
    requests_.push_back({{client, 0}, {FileRequest::What::gone, {}, 0, 0, {}}});
    return true;
  });
}

void FileStateMachine::hand_out(Outbox& out) {
  while (!servers_.empty() && !requests_.empty()) {
    NextFileRequest& next = *servers_.front();
    next.from = requests_.front().first.first;
    next.id = requests_.front().first.second;
    next.request = std::move(requests_.front().second);
    servers_.pop_front();
    requests_.pop_front();
    out.complete(next);
  }
}

}  // namespace hemiola
