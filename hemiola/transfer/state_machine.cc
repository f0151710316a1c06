#include "hemiola/transfer/state_machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>

namespace hemiola {
namespace {

constexpr Duration kFileAnswerTimeout = milliseconds(5000);  // applies during a membership change

// Whether the request must time out during a membership change. Workers wait for the model files
// that they send, and the change cannot complete until the workers have stopped.
bool delays_membership_change(const AskFile& ask) {
  return !ask.waits_for_reconnect || ask.request.kind != FileRequest::Kind::read;
}

std::string node_left_message(NodeId node) {
  if (node == kCurrentLeader) return "the job has no other node";
  return fmt::format("node {} left the job before the file transfer was complete", node.value);
}

}  // namespace

template <class Which>
void FileStateMachine::fail_requests(const Which& which, Outbox& out) {
  std::erase_if(pending_, [&](const auto& at) {
    if (!which(at)) return false;
    out.complete(*at.second, fmt::format("node {} does not answer", at.second->to.value),
                 ErrorCode::unavailable);
    return true;
  });
}

void FileStateMachine::fail_requests_outside_job(Outbox& out) {
  std::erase_if(pending_, [&](const auto& at) {
    const NodeId to = at.second->to;
    if (!is_outside_job(to)) return false;
    out.complete(*at.second, node_left_message(to), ErrorCode::unavailable);
    return true;
  });
}

bool FileStateMachine::cannot_be_delivered(const AskFile& ask) const {
  if (ask.request.kind == FileRequest::Kind::read || links_.contains(ask.to)) return false;
  const bool server_is_leaving = membership_.has(ask.to) && !membership_.rank_of(ask.to);
  return membership_changing_ || server_is_leaving;
}

void FileStateMachine::on(Event& event, Instant now, Outbox& out) {
  if (auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<FileCall&>(*posted->call), now, out);
  } else if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, out);
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    links_.insert(up->peer);
    for (const auto& [id, ask] : pending_) {
      if (ask->to == up->peer || ask->to == kCurrentLeader) send(id, *ask, out);
    }
  } else if (auto* lost = std::get_if<PeerLost>(&event)) {
    links_.erase(lost->peer);
    fail_requests(
        [&](const auto& at) {
          return !at.second->waits_for_reconnect && at.second->to == lost->peer;
        },
        out);
    for (const auto& [id, ask] : pending_) {
      if (ask->to == kCurrentLeader) send(id, *ask, out);
    }
    // Drop the peer's queued requests. If it is alive, it resends them when it reconnects.
    std::erase_if(requests_, [&](const auto& request) {
      const bool is_from_lost_peer = request.first.first == lost->peer;
      if (is_from_lost_peer) unanswered_.erase(request.first);
      return is_from_lost_peer;
    });
  } else if (auto* notice = std::get_if<Notice>(&event)) {
    if (const auto* changed = std::get_if<MembershipChanged>(notice))
      on_membership(changed->membership, out);
    if (const auto* joining = std::get_if<JoiningThrough>(notice)) {
      started_ = joining->started;
      set_leader(joining->leader, out);
      fail_requests_outside_job(out);
    }
    if (std::holds_alternative<StopWorkers>(*notice)) {
      membership_changing_ = true;
      for (const auto& [id, ask] : pending_) {
        if (delays_membership_change(*ask))
          out.wake_at(StateMachineId::files, now + kFileAnswerTimeout, id);
      }
    }
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    if (membership_changing_)
      fail_requests([&](const auto& at) { return at.first == fired->tag; }, out);
  }
  fail_requests([&](const auto& at) { return cannot_be_delivered(*at.second); }, out);
  dispatch_requests(out);
}

void FileStateMachine::on_call(FileCall& call, Instant now, Outbox& out) {
  if (call.op == FileCall::Op::ask) {
    auto& ask = static_cast<AskFile&>(call);
    if (cannot_be_delivered(ask) || is_outside_job(ask.to)) {
      return out.complete(ask, node_left_message(ask.to), ErrorCode::unavailable);
    }
    pending_[++last_id_] = &ask;
    if (membership_changing_ && delays_membership_change(ask))
      out.wake_at(StateMachineId::files, now + kFileAnswerTimeout, last_id_);
    send(last_id_, ask, out);
  } else if (call.op == FileCall::Op::next) {
    servers_.push_back(static_cast<NextFileRequest*>(&call));
  } else {
    auto& answer = static_cast<AnswerFile&>(call);
    unanswered_.erase({answer.to, answer.id});
    out.send(answer.to, Kind::give_file, answer.answer.encode(answer.id));
    out.complete(call);
  }
}

// A resent request may be answered twice, in which case on_message() drops the second answer.
void FileStateMachine::send(uint64_t id, const AskFile& ask, Outbox& out) const {
  const std::optional<NodeId> to = ask.to == kCurrentLeader ? preferred_peer() : ask.to;
  if (to) out.send(*to, Kind::ask_file, ask.request.encode(id));
}

std::optional<NodeId> FileStateMachine::preferred_peer() const {
  if (leader_ && *leader_ != self_) return leader_;
  return links_.empty() ? std::nullopt : std::optional(*links_.begin());
}

bool FileStateMachine::is_outside_job(NodeId node) const {
  if (!membership_.members.empty())
    return node == kCurrentLeader ? membership_.participants() == 1 : !membership_.has(node);
  // Until it is a member, a node has only a link to the leader, and the founder one to each node.
  if (!leader_) return false;
  if (leader_ != self_) return node != kCurrentLeader && node != leader_;
  return node == kCurrentLeader ||
         (!started_.empty() && std::ranges::count(started_, node, &Member::node) == 0);
}

void FileStateMachine::set_leader(NodeId leader, Outbox& out) {
  if (std::exchange(leader_, leader) == leader) return;
  for (const auto& [id, ask] : pending_) {
    if (ask->to == kCurrentLeader) send(id, *ask, out);
  }
}

void FileStateMachine::on_message(const Envelope& message, Outbox& out) {
  uint64_t id = 0;
  if (message.kind == Kind::ask_file) {
    auto request = FileRequest::decode(message.body, id);
    if (!request) return out.log(Level::warning, "dropped an unreadable request for a file");
    clients_.insert(message.from);
    const Id request_id{message.from, id};
    if (unanswered_.insert(request_id).second)
      requests_.emplace_back(request_id, std::move(*request));
  } else if (message.kind == Kind::give_file) {
    auto answer = FileAnswer::decode(message.body, id);
    const auto at = answer ? pending_.find(id) : pending_.end();
    if (at == pending_.end()) return;  // answered twice
    at->second->answer = std::move(*answer);
    out.complete(*at->second);
    pending_.erase(at);
  }
}

void FileStateMachine::on_membership(const Membership& membership, Outbox& out) {
  membership_ = membership;
  membership_changing_ = false;
  fail_requests_outside_job(out);
  if (!membership.members.empty()) set_leader(membership.members[0].node, out);
  std::erase_if(clients_, [&](NodeId client) {
    if (membership.has(client) || links_.contains(client)) return false;
    std::erase_if(unanswered_, [&](const Id& id) { return id.first == client; });
    requests_.push_back({{client, 0}, {FileRequest::Kind::client_left, {}, 0, 0, {}}});
    return true;
  });
}

void FileStateMachine::dispatch_requests(Outbox& out) {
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
