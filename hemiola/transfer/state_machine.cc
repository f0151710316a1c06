#include "hemiola/transfer/state_machine.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/core/random.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::transfer {
namespace {

// A download asks at most so many members, and so many relays on either side of its own id.
constexpr ptrdiff_t kMostCandidates = 8;

Outbox::Send refusal_of(const Request& request, NodeId to, std::string why) {
  return {to, Kind::snapshot_listing, encode(Answer{request.download, {}, std::move(why)})};
}

Outbox::Send range_of(const Snapshot& snapshot, const Request& request, NodeId to) try {
  Writer body(sizeof(RangeHead) + request.size);
  body.put(RangeHead{request.download, request.offset});
  snapshot.read(request.offset, {body.skip(request.size), request.size});
  return {to, Kind::snapshot_range, std::move(body).take()};
} catch (const Error& error) {
  return refusal_of(request, to, error.what());
}

std::vector<Member> neighbours_of(NodeId self, std::vector<Member> nodes) {
  std::erase_if(nodes, [&](const Member& other) { return other.node == self; });
  std::ranges::sort(nodes, {}, &Member::node);
  const auto own = std::ranges::lower_bound(nodes, self, {}, &Member::node);
  return {own - std::min(own - nodes.begin(), kMostCandidates),
          own + std::min(nodes.end() - own, kMostCandidates)};
}

}  // namespace

StateMachine::StateMachine(NodeId self, uint64_t instance, Options options)
    : self_(self), options_(options), last_download_(mix(instance)) {}

void StateMachine::hold(const std::string& name, Snapshot snapshot, bool is_complete) {
  const uint64_t size = snapshot.size();
  held_[name] = {std::make_shared<Snapshot>(std::move(snapshot)), size, is_complete ? size : 0};
  promised_.erase(name);
}

void StateMachine::locate(std::string prefix, Locator locate) {
  located_prefix_ = std::move(prefix);
  locator_ = std::move(locate);
}

void StateMachine::on(Event& event, Instant now, Outbox& out) {
  if (const auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<TransferCall&>(*posted->call), out);
  } else if (const auto* arrived = std::get_if<MessageArrived>(&event)) {
    on_message(arrived->envelope, now, out);
  } else if (const auto* up = std::get_if<PeerUp>(&event)) {
    links_.insert(up->peer);
    for (auto& [name, fetching] : fetching_) fetching.download.on_link_up(up->peer, out);
  } else if (const auto* lost = std::get_if<PeerLost>(&event)) {
    links_.erase(lost->peer);
    std::erase_if(waiting_, [&](const Waiting& waiting) { return waiting.from == lost->peer; });
    for (auto& [name, fetching] : fetching_) fetching.download.on_link_lost(lost->peer, out);
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    wakes_at_ = now;  // a new generation cancels the timer
    on_notice(*notice, out);
  }
  for (auto at = fetching_.begin(); at != fetching_.end();)
    at = advance(at->first, at->second, now, out) ? fetching_.erase(at) : std::next(at);
  answer_requests(out);
  if (!owes_ready_ || fetching_.contains(needed_)) return;
  owes_ready_ = false;
  needed_.clear();
  out.notify(StateReady{StateMachineId::transfer});
}

void StateMachine::on_call(TransferCall& call, Outbox& out) {
  if (call.op == Op::fetch) {
    if (Fetching* fetching = begin_fetch(static_cast<Fetch&>(call), out)) {
      fetching->call = &static_cast<Fetch&>(call);
      return;
    }
  } else if (call.op == Op::hold) {
    auto& order = static_cast<Hold&>(call);
    held_.erase(order.name);
    std::erase_if(fetching_, [&](const auto& entry) {
      return entry.first == order.name && !entry.second.call;
    });
    if (order.snapshot) hold(order.name, std::move(*order.snapshot), !order.is_being_fetched);
  } else if (call.op == Op::start_in_background) {
    auto& start = static_cast<StartInBackground&>(call);
    if (!start.promises.empty()) promised_.insert(start.promises);
    out.background.push_back(std::exchange(start.work, nullptr));
  } else {
    auto& send = static_cast<Send&>(call);
    out.sends.push_back(std::move(send.message));
    if (send.ends_reading) is_reading_ = false;
  }
  out.complete(call);
}

void StateMachine::on_notice(const Notice& notice, Outbox& out) {
  if (const auto* changed = std::get_if<MembershipChanged>(&notice)) {
    const Membership before = std::exchange(membership_, changed->membership);
    leader_ = membership_.members[0].node;
    owes_ready_ = false;
    if (options_.sabotage == Sabotage::forgets_downloads)
      std::erase_if(fetching_, [](const auto& entry) { return !entry.second.call; });
    for (size_t position = 0; position < before.participants(); ++position) {
      const Member& old = before.participant(position);
      if (!membership_.has(old.node, old.instance)) give_up_on(old, out);
    }
    // Messages that waited for a link have been dropped.
    for (auto& [name, fetching] : fetching_) fetching.download.find_source(out);
  } else if (std::holds_alternative<JobStarted>(notice)) {
    // Leaving nodes may exit from now on, and no further membership says so.
    for (const Member& old : std::exchange(membership_.leaving, {})) give_up_on(old, out);
  } else if (const auto* joining = std::get_if<JoiningThrough>(&notice)) {
    leader_ = joining->leader;
    started_ = joining->started;
  } else if (std::holds_alternative<Connected>(notice)) {
    owes_ready_ = true;
    if (needed_.empty()) return;
    Fetch fetch({needed_}, Fetch::Into::memory);
    for (size_t position = 0; position < membership_.participants(); ++position) {
      const NodeId node = membership_.participant(position).node;
      if (node != self_ && (position < kMostCandidates || membership_.leaves(node)))
        fetch.wanted.holders.push_back(node);
    }
    begin_fetch(fetch, out);
  } else if (std::holds_alternative<StopWorkers>(notice) ||
             std::holds_alternative<JobOver>(notice)) {
    on_workers_stopping();
  }
}

void StateMachine::give_up_on(const Member& gone, Outbox& out) {
  for (auto& [name, fetching] : fetching_)
    fetching.download.give_up_on(gone.node, gone.description() + " has left the job", out);
}

void StateMachine::on_workers_stopping() {
  std::erase_if(held_, [](const auto& entry) { return entry.second.snapshot->borrowed_bytes(); });
  for (auto& [name, fetching] : fetching_) {
    if (fetching.call && fetching.call->worker != kNoWorker) fetching.call = nullptr;
  }
}

// --- fetching ----------------------------------------------------------------------------------

// Returns null if the call has its result already.
StateMachine::Fetching* StateMachine::begin_fetch(Fetch& fetch, Outbox& out) {
  Wanted& wanted = fetch.wanted;
  if (const Held* held = find(wanted.name, wanted.id)) {
    if (fetch.into == Fetch::Into::memory && held->available == held->size) {
      fetch.snapshot = *held->snapshot;
      return nullptr;
    }
    if (fetch.into == Fetch::Into::chunks && held->available < held->size)
      held_.at(wanted.name).available = std::min(fetch.offset, held->size);
  }
  if (options_.sabotage == Sabotage::ignores_relays) wanted.relays.clear();
  auto found = fetching_.find(wanted.name);
  HEMIOLA_CHECK(found == fetching_.end() || !found->second.call);
  if (found == fetching_.end() || !found->second.download.can_continue(fetch)) {
    fetching_.erase(wanted.name);
    const Fetching fresh{Download(self_, ++last_download_, fetch, options_.chunk_bytes)};
    found = fetching_.emplace(wanted.name, fresh).first;
  } else if (fetch.into == Fetch::Into::chunks) {
    return &found->second;
  }
  Download& download = found->second.download;
  download.wanted = wanted;
  download.wanted.relays = neighbours_of(self_, wanted.relays);
  for (const Member& relay : download.wanted.relays) {
    if (membership_.members.empty() && !links_.contains(relay.node))
      out.dial(relay.node, relay.address);
  }
  download.find_source(out);
  return &found->second;
}

bool StateMachine::advance(const std::string& name, Fetching& fetching, Instant now, Outbox& out) {
  Download& download = fetching.download;
  Fetch*& call = fetching.call;
  review_holders(fetching, out);
  download.give_up_on_stalled_relay(now, out);
  const std::optional<Snapshot>& listing = download.listing();
  if (listing && download.into() == Fetch::Into::memory) {
    if (!held_.contains(name) || held_.at(name).snapshot->id != listing->id)
      hold(name, *listing, false);
    held_.at(name).available = download.received();
  }
  if (download.has_failed()) {
    if (const Held* own = find(name, 0); own && own->available < own->size) held_.erase(name);
    if (call) out.complete(*call, download.failure(), ErrorCode::unavailable);
    return true;
  }
  const bool streams = download.into() == Fetch::Into::chunks;
  if (call && streams) call->chunks = download.take_chunks();
  download.ask_for_ranges(now, out);
  if (const auto deadline = download.deadline(); deadline && wakes_at_ <= now)
    out.wake_at(StateMachineId::transfer, wakes_at_ = *deadline, 0);
  if (!call) return download.is_complete() && !streams;
  if (download.is_complete() && !streams) call->snapshot = *listing;
  if (download.is_complete() || !call->chunks.empty()) out.complete(*std::exchange(call, nullptr));
  return download.is_complete();
}

void StateMachine::review_holders(Fetching& fetching, Outbox& out) const {
  Download& download = fetching.download;
  // This node may have become the founder, because the first one has not even connected.
  if (fetching.leader && fetching.leader != leader_ && membership_.members.empty())
    download.give_up_on(*std::exchange(fetching.leader, {}), "another node begins the job", out);
  for (const NodeId holder : std::vector(download.wanted.holders)) {
    if (!is_outside_job(holder)) continue;
    download.give_up_on(holder,
                        holder == kCurrentLeader
                            ? "the job has no other node"
                            : fmt::format("node {} is not in the job", holder.value),
                        out);
  }
  const auto unknown = std::ranges::find(download.wanted.holders, kCurrentLeader);
  const bool follows = leader_ && *leader_ != self_;
  if (unknown == download.wanted.holders.end() || (!follows && links_.empty())) return;
  *unknown = follows ? *leader_ : *links_.begin();
  if (follows) fetching.leader = leader_;
  download.find_source(out);
}

bool StateMachine::is_outside_job(NodeId node) const {
  if (!membership_.members.empty())
    return node == kCurrentLeader ? membership_.participants() == 1 : !membership_.has(node);
  // Until it is a member, a node has only a link to the leader, and the founder one to each node.
  if (!leader_) return false;
  if (leader_ != self_) return node != kCurrentLeader && node != leader_;
  return node == kCurrentLeader ||
         (!started_.empty() && std::ranges::count(started_, node, &Member::node) == 0);
}

void StateMachine::on_message(const Envelope& message, Instant now, Outbox& out) {
  const auto download_of = [this](uint64_t number) -> Download* {
    for (auto& [name, fetching] : fetching_) {
      if (fetching.download.number() == number) return &fetching.download;
    }
    return nullptr;
  };
  if (message.kind == Kind::ask_snapshot) {
    auto request = try_decode<Request>(message.body);
    if (request) return on_request(message.from, std::move(*request), out);
  } else if (message.kind == Kind::snapshot_listing) {
    auto answer = try_decode<Answer>(message.body);
    if (Download* download = answer ? download_of(answer->download) : nullptr)
      download->on_answer(message.from, std::move(*answer), out);
    if (answer) return;
  } else if (Reader in(message.body); in.left() > sizeof(RangeHead)) {
    const auto head = in.get<RangeHead>();
    if (Download* download = download_of(head.download))
      download->on_range(message.from, head.offset, message.body.slice(sizeof head, in.left()),
                         now);
    return;
  }
  out.log(Level::warning, "dropped an unreadable message about a snapshot");
}

// --- serving -----------------------------------------------------------------------------------

const StateMachine::Held* StateMachine::find(const std::string& name, uint64_t id) const {
  const auto held = held_.find(name);
  if (held == held_.end()) return nullptr;
  const bool takes_any = id == 0 || options_.sabotage == Sabotage::ignores_ids;
  return takes_any || held->second.snapshot->id == id ? &held->second : nullptr;
}

void StateMachine::on_request(NodeId from, Request request, Outbox& out) {
  if (request.size == 0 && locator_ && request.name.starts_with(located_prefix_)) {
    return out.background.push_back([locator = locator_, from, request](WorkerPort& port) {
      Answer answer{request.download};
      try {
        const Snapshot found = locator(request.name);
        if (!found.parts.empty()) {
          if (request.id != 0 && request.id != found.id)
            throw Error("it has changed during the transfer");
          Hold hold(request.name, found);
          port.call(hold);
        }
        answer.listing = found;
      } catch (const Error& error) {
        answer.refusal = error.what();
      }
      Send send({from, Kind::snapshot_listing, encode(answer)});
      port.call(send);
    });
  }
  // A node has one download of each name, and asks for a listing only when it needs no range.
  std::erase_if(waiting_, [&](const Waiting& earlier) {
    return request.size == 0 && earlier.from == from && earlier.request.name == request.name;
  });
  waiting_.push_back({from, std::move(request)});
}

void StateMachine::answer_requests(Outbox& out) {
  std::vector<std::function<Outbox::Send()>> reads;
  std::erase_if(waiting_, [&](const Waiting& waiting) {
    const auto& [from, request] = waiting;
    const Held* held = find(request.name, request.id);
    // A part makes no holder, or two nodes whose source is lost would wait for each other.
    const bool asks_holder = request.size == 0 && request.waits_before != kWaitsForEver;
    if (held && asks_holder && held->available < held->size) held = nullptr;
    const bool may_come =
        promised_.contains(request.name) || membership_.generation.value < request.waits_before;
    if (!held && may_come) return false;
    if (!held || request.size > options_.chunk_bytes ||
        (request.size > 0 && request.size > held->size - std::min(request.offset, held->size))) {
      out.sends.push_back(refusal_of(
          request, from, fmt::format("node {} does not hold `{}`", self_.value, request.name)));
      return true;
    }
    if (held->available < std::min(request.offset + request.size, held->size)) return false;
    if (request.size == 0) {
      const std::string padding(request.is_race ? 1 + options_.chunk_bytes / 4 : 0, '\0');
      out.send(from, Kind::snapshot_listing,
               encode(Answer{request.download, *held->snapshot, {}, request.offset, padding}));
    } else if (held->snapshot->parts[0].path.empty()) {
      out.sends.push_back(range_of(*held->snapshot, request, from));
    } else if (is_reading_) {
      return false;
    } else {
      reads.push_back([files = held->snapshot, waiting] {
        return range_of(*files, waiting.request, waiting.from);
      });
    }
    return true;
  });
  if (reads.empty()) return;
  is_reading_ = true;
  out.background.push_back([reads = std::move(reads)](WorkerPort& port) {
    for (const auto& read : reads) {
      Send send(read());
      send.ends_reading = &read == &reads.back();
      port.call(send);
    }
  });
}

}  // namespace hemiola::transfer
