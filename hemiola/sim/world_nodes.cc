// The part of World that runs the nodes' loops and workers.
#include <fmt/format.h>

#include <algorithm>

#include "hemiola/sim/world.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

namespace {

const std::string kMembershipChanges = "the membership changes", kJobIsOver = "the job is over";

}  // namespace

// ---- a node's loop

void World::enqueue(uint32_t slot) {
  const NodeId id = records_[slot].node;
  Node& state = node(id);
  if (state.killed) return release_slot(slot);
  state.inbox.push_back(slot);
  if (!state.loop_due && !state.frozen) run_loop_once(id);
}

void World::schedule_loop(NodeId id, Node& state) {
  state.loop_due = true;
  push(std::max(now_, state.busy_until), {.type = EventType::loop, .node = id});
}

void World::run_loop_once(NodeId id) {
  Node& state = node(id);
  if (state.killed || state.frozen || state.inbox.empty()) return;
  if (now_ >= state.busy_until) {
    const uint32_t slot = state.inbox.front();
    state.inbox.pop_front();
    handle(id, slot);
  }
  if (!state.inbox.empty() && !state.loop_due) schedule_loop(id, state);
}

void World::handle(NodeId id, uint32_t slot) {
  Node& state = node(id);
  Record& record = records_[slot];
  if (state.over || is_stale(record)) return release_slot(slot);
  note(record);
  const auto cost =
      static_cast<double>(options_.loop_cost_per_message.ns) +
      options_.loop_ns_per_byte * static_cast<double>(modelled_size(record.kind, record.body));
  Event event = event_of(record);
  release_slot(slot);
  ++events_;
  ++state.counters.events;
  out_.clear();
  state.core->on(std::move(event), now_, out_);
  carry_out(id, static_cast<int64_t>(cost / options_.computer.speed(id)));
  if (options_.after_event) options_.after_event();
}

// True for events from workers or state machines that no longer exist.
bool World::is_stale(const Record& record) {
  const Node& state = node(record.node);
  if (record.type == EventType::call)
    return record.age != (record.is_from_background ? state.incarnation : state.generation);
  if (record.type != EventType::timer) return false;
  const bool survives_membership = keeps_timers(static_cast<StateMachineId>(record.number));
  return record.age != (survives_membership ? state.incarnation : state.generation);
}

Event World::event_of(Record& record) {
  switch (record.type) {
    case EventType::message:
      return MessageArrived{{record.peer, record.node, record.generation, record.kind,
                             std::move(record.body), record.stream, record.trace}};
    case EventType::timer:
      return TimerFired{static_cast<StateMachineId>(record.number), record.tag};
    case EventType::call:
      return CallPosted{record.call};
    case EventType::peer_up:
      return PeerUp{record.peer, record.again};
    case EventType::workers_stopped:
      return WorkersStopped{};
    case EventType::stored:
      return MembershipStored{stored_};
    case EventType::store_lost:
      return StoreLost{"simulated outage"};
    case EventType::leave_asked:
      return record.request;
    default:
      return PeerLost{.peer = record.peer, .why = record.why, .closed = record.closed};
  }
}

void World::note(const Record& record) {
  const auto type = static_cast<uint64_t>(record.type);
  trace_.note(static_cast<uint64_t>(now_.ns));
  trace_.note(uint64_t{record.node.value} << 32 | uint64_t{record.peer.value});
  trace_.note(type << 48 | uint64_t{static_cast<uint16_t>(record.kind)} << 32 | record.body.size());
  if (record.type == EventType::timer) trace_.note(record.tag);
  if (record.type == EventType::message && options_.hashes_messages) {
    trace_.note(hash_of(record.body.span()));
  }
  if (!trace_.recording()) return;
  static constexpr const char* kNames[] = {"message", "timer",  "call",       "up",   "lost",
                                           "parted",  "stored", "store lost", "leave"};
  std::string rest;
  if (record.type == EventType::message) {
    rest = fmt::format("{:04x} from n{:<3} {:8} bytes  {:016x}", static_cast<unsigned>(record.kind),
                       record.peer.value, record.body.size(), hash_of(record.body.span()));
  } else if (record.type == EventType::timer) {
    rest = fmt::format("{}.{}", record.number, record.tag);
  } else if (record.type == EventType::call) {
    rest = fmt::format("{}.w{}", static_cast<unsigned>(record.call->target),
                       record.call->worker.value);
  } else {
    rest = fmt::format("n{:<3} {}", record.peer.value, record.again ? "again" : record.why);
  }
  trace_.line(now_, record.node, kNames[type], rest);
}

// Carries out the effects of an event. The loop sends the messages one after the other.
void World::carry_out(NodeId id, int64_t cost_ns) {
  Node& state = node(id);
  const double speed = options_.computer.speed(id);
  for (Outbox::Send& send : out_.sends) {
    const double cost =
        static_cast<double>(options_.loop_cost_per_message.ns) +
        options_.loop_ns_per_byte * static_cast<double>(modelled_size(send.kind, send.body));
    cost_ns += static_cast<int64_t>(cost / speed);
    transmit(id, send, now_ + Duration{cost_ns});
  }
  const Instant at = now_ + Duration{cost_ns};
  state.busy_until = at;
  state.counters.loop_busy = state.counters.loop_busy + Duration{cost_ns};
  for (const Outbox::Wake& wake : out_.wakes) {
    push(std::max(wake.when, at),
         {.type = EventType::timer,
          .node = id,
          .number = static_cast<uint32_t>(wake.target),
          .age = keeps_timers(wake.target) ? state.incarnation : state.generation,
          .tag = wake.tag});
  }
  for (BackgroundWork& work : out_.background)
    start_in_background(id, std::exchange(work, nullptr), at);
  for (Call* call : out_.completions) complete(id, *call, at);
  if (options_.log) {
    for (const Outbox::Line& line : out_.lines) options_.log(now_, id, line.level, line.text);
  }
  for (Notice& notice : out_.notices) act_on(id, notice);
  for (const NodeId peer : out_.hangups) close(id, peer, {}, "the peer closed the connection");
  for (const Outbox::Dial& request : out_.dials) dial(id, request.peer, at, request.has_listened);
  for (Outbox::Proposal& proposal : out_.proposals) {
    push(at + network_->up_to(options_.network.detection_delay),
         {.type = EventType::ask_store,
          .node = id,
          .proposal = std::make_shared<const Outbox::Proposal>(std::move(proposal))});
  }
}

void World::transmit(NodeId from, Outbox::Send& send, Instant at) {
  Node& sender = node(from);
  HEMIOLA_CHECK(send.to != from);
  const uint32_t slot = allocate({.type = EventType::message,
                                  .kind = send.kind,
                                  .node = send.to,
                                  .peer = from,
                                  .generation = sender.core->generation(),
                                  .body = std::move(send.body),
                                  .stream = send.stream,
                                  .trace = send.trace});
  if (send.to.value >= nodes_.size()) {
    ++sender.counters.messages_lost;
    return release_slot(slot);
  }
  Link& path = network_->link(from, send.to);
  if (path.dialled && !path.open) {
    path.waiting.push_back(slot);
  } else {
    depart(slot, at);
  }
}

void World::depart(uint32_t slot, Instant at) {
  Record& record = records_[slot];
  NodeCounters& counters = node(record.peer).counters;
  const bool is_half_open = network_->link(record.peer, record.node).is_half_open;
  const size_t size = modelled_size(record.kind, record.body);
  const auto arrival = network_->depart(record.peer, record.node, size, at);
  if (!arrival || is_half_open) {
    ++counters.messages_lost;
    return release_slot(slot);
  }
  ++counters.messages_sent;
  counters.bytes_sent += network_->wire_bytes(size);
  if (options_.on_departure) options_.on_departure(network_->wire_bytes(size));
  record.number = network_->link(record.peer, record.node).generation;
  push_slot(*arrival, slot);
}

void World::act_on(NodeId id, Notice& notice) {
  Node& state = node(id);
  if (const auto* changed = std::get_if<MembershipChanged>(&notice)) {
    if (const auto rank = changed->membership.rank_of(id))
      state.self = changed->membership.members[*rank];
  } else if (std::holds_alternative<JobStarted>(notice)) {
    start_workers(id);
  } else if (std::holds_alternative<StopWorkers>(notice)) {
    stop_workers(id);
  } else if (const auto* over = std::get_if<JobOver>(&notice)) {
    end_job(id, *over);
  }
}

void World::update_outcome(const JobOver& over) {
  const auto priority = [](const JobOver& o) {
    return (o.node_only_failure || o.fenced || o.left ? 0 : 2) + (o.ok ? 0 : 1);
  };
  if (!any_over_ || priority(over) > priority(over_)) over_ = over;
  any_over_ = true;
}

void World::end_job(NodeId id, const JobOver& over) {
  Node& state = node(id);
  if (state.over) return;
  state.over = true;
  state.result = over;
  if (over.node_only_failure && options_.log) {
    options_.log(now_, id, Level::warning, over.reason + "; it is not restarted");
  }
  --nodes_left_;
  update_outcome(over);
  for (const uint32_t index : state.workers) {
    Worker& worker = *workers_[index];
    if (worker.ended()) continue;
    worker.over_ = &state.result.reason;
    if (worker.ended()) {  // the worker had not started yet
      --workers_left_;
    } else {
      push_resume(worker, now_);
    }
  }
  for (const uint32_t index : state.background) {
    workers_[index]->over_ = &kJobIsOver;
    push_resume(*workers_[index], now_);
  }
  leave(id);
}

// ---- workers

void World::start_workers(NodeId id) {
  Node& state = node(id);
  if (state.over || !state.workers.empty()) return;
  if (fixed_membership_ && !state.started) --not_started_;
  state.started = true;
  for (uint32_t i = 0; i < state.self.workers; ++i) {
    const WorkerId worker{state.self.first_worker.value + i};
    const auto index = static_cast<uint32_t>(workers_.size());
    workers_.push_back(
        std::make_unique<Worker>(*this, worker, id, index, state.incarnation, state.worker_main));
    state.workers.push_back(index);
    ++workers_left_;
    workers_.back()->since_ = now_;
    push_resume(*workers_.back(), now_ + network_->up_to(options_.start_spread));
  }
}

void World::start_in_background(NodeId id, BackgroundWork work, Instant at) {
  Node& state = node(id);
  const auto index = static_cast<uint32_t>(workers_.size());
  workers_.push_back(
      std::make_unique<Worker>(*this, kNoWorker, id, index, state.incarnation, std::move(work)));
  state.background.push_back(index);
  push_resume(*workers_.back(), at);
}

void World::stop_workers(NodeId id) {
  Node& state = node(id);
  state.stopping_workers = true;
  ++state.generation;
  for (const uint32_t index : state.workers) {
    Worker& worker = *workers_[index];
    if (worker.ended()) continue;
    worker.over_ = &kMembershipChanges;
    if (worker.ended()) {  // the worker had not started yet
      --workers_left_;
    } else {
      push_resume(worker, now_);
    }
  }
  report_if_workers_stopped(id);
}

void World::report_if_workers_stopped(NodeId id) {
  Node& state = node(id);
  if (!state.stopping_workers || state.over) return;
  for (const uint32_t index : state.workers) {
    if (!workers_[index]->ended()) return;
  }
  state.stopping_workers = false;
  state.workers.clear();
  push(now_, {.type = EventType::workers_stopped, .node = id});
}

void World::complete(NodeId id, Call& call, Instant at) {
  call.done.store(1, std::memory_order_release);
  const Node& state = node(id);
  const auto wake = [&](uint32_t index) {
    const Worker& worker = *workers_[index];
    if (worker.waiting_for_ == &call) push_resume(worker, std::max(hand_over(at), worker.since_));
  };
  const uint32_t local_index = call.worker.value - state.self.first_worker.value;
  if (call.worker == kNoWorker) {
    std::ranges::for_each(state.background, wake);
  } else if (local_index < state.workers.size()) {
    wake(state.workers[local_index]);
  }
}

// ---- the membership store

void World::notify_of_store(NodeId id) {
  if (gone(id) || now_ < node(id).cut_from_store_until) return;
  push(now_ + network_->up_to(options_.network.detection_delay),
       {.type = EventType::stored, .node = id});
}

// A record without a proposal means that the store is available again, and notifies all nodes.
void World::ask_store(const Record& record) {
  const bool is_unavailable = now_ < store_outage_until_;
  if (!record.proposal) {
    for (NodeId id{0}; !is_unavailable && id.value < nodes_.size(); ++id.value) notify_of_store(id);
    return;
  }
  if (is_unavailable || now_ < node(record.node).cut_from_store_until) {
    push(std::max(now_ + options_.network.detection_delay, store_outage_noticed_at_),
         {.type = EventType::store_lost, .node = record.node});
    return;
  }
  const bool is_outdated = record.proposal->after != stored_.generation;
  if (is_outdated && !options_.store_accepts_all) return notify_of_store(record.node);
  // Like the launcher, the store lets no leaving node take over a job that has ended well.
  if (any_over_ && over_.ok && !over_.left && stored_.leaves(record.node))
    return kill_node(record.node);
  if (evicts_majority(record.proposal->membership) && !options_.store_accepts_all) {
    if (!minority_since_) minority_since_ = now_;
    if (now_ - *minority_since_ < options_.store_prefers_majority_for) return;
  }
  minority_since_.reset();
  stored_ = record.proposal->membership;
  for (NodeId id{0}; id.value < nodes_.size(); ++id.value) notify_of_store(id);
}

bool World::evicts_majority(const Membership& next) {
  size_t staying = 0, evicted = 0;
  for (const Member& m : stored_.members) {
    if (next.has(m.node, m.instance)) {
      ++staying;
    } else if (m.node.value < nodes_.size() && !gone(m.node)) {
      const Node& state = node(m.node);
      evicted += state.started && state.self.instance == m.instance && !state.frozen &&
                 now_ >= state.cut_from_store_until;
    }
  }
  return evicted > staying;
}

void World::resume(uint32_t slot) {
  const Record& record = records_[slot];
  Worker& worker = *workers_[record.tag];
  Node& state = node(worker.node_);
  const bool is_stale_worker = worker.incarnation_ != state.incarnation || state.killed;
  if (worker.ended() || is_stale_worker || record.number != worker.turn_) return release_slot(slot);
  if (state.frozen) {
    state.stalled.emplace_back(slot, now_);
    return;
  }
  // A freeze prolongs the computation that was in progress.
  const int64_t frozen_delay_ns = state.frozen_ns - worker.frozen_ns_;
  if (worker.state_ == Worker::State::spending && frozen_delay_ns > 0 && !worker.over_) {
    worker.frozen_ns_ = state.frozen_ns;
    return push_slot(now_ + Duration{frozen_delay_ns}, slot);
  }
  release_slot(slot);
  trace_.note(uint64_t{worker.id_.value} << 32 | static_cast<uint64_t>(now_.ns & UINT32_MAX));
  running_ = &worker;
  worker.fiber_.resume();
  running_ = nullptr;
  if (!worker.fiber_.finished()) return;
  if (std::erase(state.background, worker.index_) == 0) --workers_left_;
  if (trace_.recording()) {
    trace_.line(now_, worker.node_, "returned", fmt::format("w{}", worker.id_.value));
  }
  if (worker.fiber_.error()) failure_ = worker.fiber_.error();
  report_if_workers_stopped(worker.node_);
}

}  // namespace hemiola::sim
