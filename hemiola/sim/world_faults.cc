// The part of World that simulates connections and applies faults.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "hemiola/sim/world.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

namespace {

constexpr Duration kGoodbyeGracePeriod = milliseconds(1000);

}  // namespace

// ---- message delivery

void World::arrive(uint32_t slot) {
  Record& record = records_[slot];
  Link& path = network_->link(record.peer, record.node);
  const bool lost = record.number != path.generation && record.type == EventType::message;
  if (lost || node(record.node).killed) {
    if (record.type == EventType::message) ++node(record.peer).counters.messages_lost;
    return release_slot(slot);
  }
  if (!record.admitted) {
    if (now_ < path.held_until || !path.held.empty()) {
      path.held.push_back(slot);
      return;
    }
    record.admitted = true;
    const Instant at =
        network_->admit(record.peer, record.node, modelled_size(record.kind, record.body), now_);
    if (at > now_) return push_slot(at, slot);
  }
  if (record.type == EventType::message) {
    ++node(record.node).counters.messages_received;
    if (network_->are_apart(record.peer, record.node)) stand_in_for_heartbeat(record);
  } else {
    Link& own = network_->link(record.node, record.peer);
    // The event is outdated if this end has closed the connection itself.
    if (record.age != own.ended) return release_slot(slot);
    own.open = false;
  }
  enqueue(slot);
}

// As net::Links does, but only behind an access link, where heartbeats wait behind other messages.
void World::stand_in_for_heartbeat(Record message) {
  Instant& last = network_->link(message.peer, message.node).last_heartbeat;
  if (message.kind == Kind::heartbeat) last = now_;
  if (now_ - last < kHeartbeatIsLate) return;
  last = now_;
  enqueue(allocate({.type = EventType::message,
                    .kind = Kind::heartbeat,
                    .node = message.node,
                    .peer = message.peer}));
}

void World::cut(NodeId from, NodeId to, Instant end) {
  Link& path = network_->link(from, to);
  if (end <= path.held_until) return;
  path.held_until = end;
  if (end < kForever) push(end, {.type = EventType::release, .node = to, .peer = from});
}

void World::release(NodeId from, NodeId to) {
  Link& path = network_->link(from, to);
  if (now_ < path.held_until) return;
  std::vector<uint32_t> held;
  held.swap(path.held);
  for (const uint32_t slot : held) arrive(slot);
}

void World::reset_link(Link& path) {
  ++path.generation;
  path.open = path.connecting = path.dialled = path.is_half_open = false;
  drop_events(path.held);
  drop_events(path.waiting);
}

void World::drop_events(std::vector<uint32_t>& slots) {
  for (const uint32_t slot : std::exchange(slots, {})) {
    if (records_[slot].type == EventType::message)
      ++node(records_[slot].peer).counters.messages_lost;
    release_slot(slot);
  }
}

// ---- connections

void World::dial(NodeId from, NodeId to, Instant at, bool has_listened) {
  constexpr const char* kNoAnswer = "nobody answers at this address";
  if (to.value >= nodes_.size() || to == from) return schedule_peer_lost(from, to, kNoAnswer, at);
  Link& forward = network_->link(from, to);
  Link& back = network_->link(to, from);
  if (gone(to)) {
    // The peer's machine refuses the connection, but the refusal arrives only if the network works.
    const bool is_refused =
        at >= std::max({forward.down_until, forward.held_until, back.held_until});
    return schedule_peer_lost(from, to, kNoAnswer, at, has_listened && is_refused);
  }
  if (forward.open) return;
  forward.dialled = true;
  // If the other end is connected, PeerUp is already on its way to this end, unless that connection
  // is half-open.
  if (forward.connecting || (back.open && !back.is_half_open)) return;
  if (forward.down_until == kForever) {
    reset_link(forward);
    return schedule_peer_lost(from, to, "the connection cannot be made", at);
  }
  forward.connecting = back.connecting = true;
  push(std::max(at, forward.down_until) + network_->delay(forward, at),
       {.type = EventType::connect,
        .node = from,
        .peer = to,
        .number = forward.generation,
        .age = forward.ended});
}

// The first packet has arrived: both ends get PeerUp, each after a delay of its own.
void World::connect(const Record& record) {
  const NodeId ends[2] = {record.node, record.peer};
  Link& forward = network_->link(ends[0], ends[1]);
  Link& back = network_->link(ends[1], ends[0]);
  if (record.number != forward.generation || record.age != forward.ended) return;
  if (gone(ends[0]) || gone(ends[1])) return;
  const Instant open_again = std::max(forward.held_until, back.held_until);
  if (open_again == kForever) {
    for (int i = 0; i < 2; ++i) {
      Link& path = network_->link(ends[i], ends[1 - i]);
      if (path.dialled)
        schedule_peer_lost(ends[i], ends[1 - i], "the connection cannot be made", now_);
      reset_link(path);
    }
    return;
  }
  if (now_ < open_again) {
    return push(open_again, {.type = EventType::connect,
                             .node = ends[0],
                             .peer = ends[1],
                             .number = forward.generation,
                             .age = forward.ended});
  }
  for (int i = 0; i < 2; ++i) {
    const NodeId end = ends[i];
    const NodeId peer = ends[1 - i];
    Link& towards = network_->link(peer, end);
    // PeerUp must come after all messages of an earlier connection, and after its PeerLost.
    const Instant soonest = now_ + network_->delay(towards, now_);
    const Instant at{std::max(soonest.ns, towards.last_arrival + 1)};
    towards.last_arrival = at.ns;
    push(at, {.type = EventType::peer_up,
              .again = forward.was_open,
              .node = end,
              .peer = peer,
              .number = network_->link(end, peer).generation,
              .age = network_->link(end, peer).ended});
  }
}

void World::peer_up(uint32_t slot) {
  const Record& record = records_[slot];
  Link& path = network_->link(record.node, record.peer);
  const bool hung_up = record.age != path.ended;
  if (record.number != path.generation || hung_up || gone(record.node)) return release_slot(slot);
  const int64_t before = network_->link(record.peer, record.node).last_admitted;
  if (before >= now_.ns) return push_slot(Instant{before + 1}, slot);
  path.open = true;
  path.connecting = path.dialled = false;
  for (const uint32_t waiting : std::exchange(path.waiting, {})) depart(waiting, now_);
  path.was_open = network_->link(record.peer, record.node).was_open = true;
  enqueue(slot);
}

// This end notices the loss by itself, so the event does not travel over the link.
void World::schedule_peer_lost(NodeId at_end, NodeId peer, const char* why, Instant at,
                               bool closed) {
  push(at + network_->up_to(options_.network.detection_delay), {.type = EventType::peer_lost,
                                                                .admitted = true,
                                                                .closed = closed,
                                                                .node = at_end,
                                                                .peer = peer,
                                                                .why = why});
}

void World::drop_connection(NodeId a, NodeId b, Instant down_until, bool reset) {
  if (a == b || gone(a) || gone(b)) return;
  Link& forward = network_->link(a, b);
  Link& back = network_->link(b, a);
  down_until = std::max(down_until, forward.down_until);
  forward.down_until = back.down_until = down_until;
  const bool was_in_use = forward.open || back.open || forward.connecting || back.connecting;
  const bool is_permanent = down_until == kForever;
  if (forward.open || (forward.dialled && is_permanent))
    schedule_peer_lost(a, b, "connection lost", now_, reset);
  if (back.open || (back.dialled && is_permanent))
    schedule_peer_lost(b, a, "connection lost", now_, reset);
  reset_link(forward);
  reset_link(back);
  if (!was_in_use || is_permanent) return;
  forward.connecting = back.connecting = true;
  // The connection is restored only after both ends have noticed the loss.
  const Instant earliest = now_ + options_.network.detection_delay + Duration{1};
  push(std::max(earliest, down_until) + network_->delay(forward, now_),
       {.type = EventType::connect,
        .node = a,
        .peer = b,
        .number = forward.generation,
        .age = forward.ended});
}

void World::half_open(NodeId a, NodeId b, Instant end) {
  Link& forward = network_->link(a, b);
  Link& back = network_->link(b, a);
  if (a == b || gone(a) || gone(b) || !forward.open || !back.open || end == kForever) return;
  reset_link(forward);
  reset_link(back);
  schedule_peer_lost(a, b, "connection lost", now_);
  back.open = back.is_half_open = true;
  // No new connection can be made until the other end has noticed the loss too.
  const Instant noticed = end + options_.network.detection_delay + Duration{1};
  forward.down_until = back.down_until = std::max(noticed, forward.down_until);
  push(end, {.type = EventType::half_open_ends,
             .node = b,
             .peer = a,
             .number = back.generation,
             .age = back.ended});
}

void World::end_half_open(const Record& record) {
  Link& path = network_->link(record.node, record.peer);
  if (!path.is_half_open || record.number != path.generation || record.age != path.ended) return;
  reset_link(path);
  schedule_peer_lost(record.node, record.peer, "connection lost", now_);
}

// ---- faults

void World::apply(const Fault& fault) {
  if (fault.a.value >= nodes_.size() || fault.b.value >= nodes_.size()) {
    throw Error(fmt::format("a fault names a node that does not exist (the nodes are 0 to {}): {}",
                            nodes_.size() - 1, to_string(fault)));
  }
  if (trace_.recording()) trace_.line(now_, fault.a, "fault", to_string(fault));
  const Instant end = until(now_, fault.span);
  switch (fault.kind) {
    case Fault::Kind::drop_link:
      return drop_connection(fault.a, fault.b, end, fault.reset);
    case Fault::Kind::cut_one_way:
      return cut(fault.a, fault.b, end);
    case Fault::Kind::half_open:
      return half_open(fault.a, fault.b, end);
    case Fault::Kind::clog: {
      Link& path = network_->link(fault.a, fault.b);
      path.clogged_until = end.ns;
      path.clog = fault.extra.ns;
      return;
    }
    case Fault::Kind::freeze:
      return freeze_node(fault.a, end);
    case Fault::Kind::thaw:
      if (node(fault.a).frozen) thaw_node(fault.a);
      return;
    case Fault::Kind::slow:
      node(fault.a).slow_until = end;
      node(fault.a).slow_factor = fault.factor;
      return;
    case Fault::Kind::kill:
      return kill_node(fault.a);
    case Fault::Kind::restart:
      return restart_node(fault.a);
    case Fault::Kind::leave:
      if (gone(fault.a)) return;
      return push(now_,
                  {.type = EventType::leave_asked, .request = fault.request, .node = fault.a});
    case Fault::Kind::store_outage:
      store_outage_until_ = std::max(store_outage_until_, end);
      store_outage_noticed_at_ = now_ + fault.extra;
      for (NodeId id{0}; id.value < nodes_.size(); ++id.value) {
        if (!gone(id)) push(store_outage_noticed_at_, {.type = EventType::store_lost, .node = id});
      }
      return push(end, {.type = EventType::ask_store});
    case Fault::Kind::cut_from_store:
      node(fault.a).cut_from_store_until = std::max(node(fault.a).cut_from_store_until, end);
      if (!gone(fault.a)) push(now_, {.type = EventType::store_lost, .node = fault.a});
      return push(end, {.type = EventType::ask_store});
    case Fault::Kind::store_data_loss:
      stored_ = Membership{};
      return push(now_, {.type = EventType::ask_store});
  }
}

void World::freeze_node(NodeId id, Instant end) {
  Node& state = node(id);
  if (state.killed || (state.frozen && end <= state.frozen_until)) return;
  if (!state.frozen) state.frozen_since = now_;
  state.frozen = true;
  state.frozen_until = end;
  ++state.freeze_number;
  if (end < kForever)
    push(end, {.type = EventType::freeze_ends, .node = id, .number = state.freeze_number});
}

void World::thaw_node(NodeId id) {
  Node& state = node(id);
  state.frozen = false;
  state.frozen_ns += now_.ns - state.frozen_since.ns;
  // The event that was being handled when the node froze needs its remaining time after the thaw.
  if (state.busy_until > state.frozen_since) {
    state.busy_until = state.busy_until + (now_ - state.frozen_since);
  }
  for (const auto& [slot, due] : state.stalled) {
    Worker& worker = *workers_[records_[slot].tag];
    Instant at = now_;
    if (worker.state_ == Worker::State::spending) {
      at = due + Duration{state.frozen_ns - worker.frozen_ns_};
      worker.frozen_ns_ = state.frozen_ns;
    }
    push_slot(at, slot);
  }
  state.stalled.clear();
  if (!state.loop_due && !state.inbox.empty()) schedule_loop(id, state);
}

// The kernel closes a killed node's sockets. Messages that the node had sent may still arrive, but
// TCP discards them if the node had unread input. The simulator chooses between the two cases at
// random.
void World::kill_node(NodeId id) {
  Node& state = node(id);
  if (state.killed) return;
  state.killed = true;
  state.stopping_workers = false;
  ++state.generation;
  for (const uint32_t slot : state.inbox) release_slot(slot);
  state.inbox.clear();
  for (const auto& [slot, due] : state.stalled) release_slot(slot);
  state.stalled.clear();
  if (!state.over) --nodes_left_;
  if (fixed_membership_ && !state.started) --not_started_;
  for (const uint32_t index : state.workers) workers_left_ -= !workers_[index]->ended();
  for (NodeId peer{0}; peer.value < nodes_.size(); ++peer.value) {
    if (peer == id || node(peer).killed) continue;
    if (random_.chance(0.5)) reset_link(network_->link(id, peer));
    close(id, peer, {}, "connection closed by the other end");
  }
}

void World::restart_node(NodeId id) {
  Node& state = node(id);
  if (!state.killed && !state.over) return;
  HEMIOLA_CHECK(options_.create_process && !fixed_membership_);
  if (state.over) {  // the old process's result no longer counts for the job's outcome
    any_over_ = false;
    for (const auto& other : nodes_) {
      if (other->over && other.get() != &state) update_outcome(other->result);
    }
  }
  auto [core, worker_main] = options_.create_process(id);
  HEMIOLA_CHECK(core->self() == id);
  state.core = std::move(core);
  state.worker_main = std::move(worker_main);
  state.workers.clear();
  state.background.clear();
  state.killed = state.over = state.started = state.stopping_workers = state.frozen =
      state.loop_due = false;
  // Messages still in flight were meant for the old process.
  for (NodeId peer{0}; peer.value < nodes_.size(); ++peer.value) {
    if (peer != id) reset_link(network_->link(peer, id));
  }
  ++state.incarnation;
  ++state.generation;
  ++state.freeze_number;
  state.busy_until = now_ + network_->up_to(options_.start_spread);
  ++nodes_left_;
  state.inbox.push_back(allocate({.type = EventType::timer,
                                  .node = id,
                                  .number = static_cast<uint32_t>(StateMachineId::cluster),
                                  .age = state.incarnation}));
  if (options_.membership_store)
    state.inbox.push_back(allocate({.type = EventType::stored, .node = id}));
  schedule_loop(id, state);
}

// A node whose job is over closes its connections gracefully. Its peers count it as lost only if
// their own job goes on for longer than kGoodbyeGracePeriod.
void World::leave(NodeId id) {
  for (NodeId peer{0}; peer.value < nodes_.size(); ++peer.value) {
    if (peer == id || node(peer).killed) continue;
    close(id, peer, kGoodbyeGracePeriod, "it left: its job is over");
  }
}

void World::close(NodeId id, NodeId peer, Duration later, const char* why) {
  Link& out = network_->link(id, peer);
  Link& in = network_->link(peer, id);
  const bool must_notify = in.open || in.dialled;
  reset_link(in);
  drop_events(out.waiting);
  out.open = out.connecting = out.dialled = out.is_half_open = false;
  ++out.ended;
  if (!must_notify) return;
  const Instant at = now_ + later + network_->delay(out, now_);
  out.last_arrival = std::max(at.ns, out.last_arrival + 1);
  push(Instant{out.last_arrival}, {.type = EventType::peer_lost,
                                   .closed = true,
                                   .node = peer,
                                   .peer = id,
                                   .number = out.generation,
                                   .age = in.ended,
                                   .why = why});
}

}  // namespace hemiola::sim
