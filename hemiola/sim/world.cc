#include "hemiola/sim/world.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "hemiola/unstable/core/check.h"

namespace hemiola::sim {

namespace {

// Stands in for the cluster state machine in tests that run without one.
class ClusterStub : public StateMachine {
 public:
  enum Step : uint64_t { announce_membership, announce_start, announce_end, poll_start };

  // `not_ready` is shared by all nodes, and counts those that must still send StateReady.
  ClusterStub(const Membership& membership, size_t& not_ready)
      : membership_(membership), not_ready_(not_ready) {}

  void on(Event& event, Instant now, Outbox& out) override {
    if (const auto* notice = std::get_if<Notice>(&event)) {
      if (std::holds_alternative<StateReady>(*notice) && not_ready_ > 0) --not_ready_;
    }
    const auto* fired = std::get_if<TimerFired>(&event);
    if (!fired) return;
    if (fired->tag == announce_membership) out.notify(MembershipChanged{membership_});
    if (fired->tag == announce_end) out.notify(JobOver{true, "all workers have returned"});
    if (fired->tag == announce_start && not_ready_ > 0) out.notify(Connected{});
    if (fired->tag != announce_start && fired->tag != poll_start) return;
    if (not_ready_ == 0) {
      out.notices.emplace_back(JobStarted{});
    } else {
      out.wake_at(StateMachineId::cluster, now + microseconds(200), poll_start);
    }
  }

 private:
  const Membership& membership_;
  size_t& not_ready_;
};

}  // namespace

World::World(WorldOptions options)
    : options_(std::move(options)),
      ties_(mix(options_.seed, 0x7469)),
      random_(mix(options_.seed, 0x6368)),
      trace_(options_.record_trace) {
  options_.computer.validate();
  options_.network.validate();
  for (const Fault& fault : options_.faults) inject(fault);
}

World::~World() { unwind_workers("the simulation is over"); }

void World::add_node(std::unique_ptr<NodeCore> core, std::function<void(WorkerPort&)> worker_main) {
  HEMIOLA_CHECK(!ran_ && core->self() == NodeId{static_cast<uint32_t>(nodes_.size())});
  auto added = std::make_unique<Node>();
  added->core = std::move(core);
  added->worker_main = std::move(worker_main);
  nodes_.push_back(std::move(added));
}

void World::add_absent() {
  HEMIOLA_CHECK(!ran_);
  nodes_.push_back(std::make_unique<Node>());
  nodes_.back()->killed = true;
}

void World::start_without_cluster(Membership membership, bool when_ready) {
  HEMIOLA_CHECK(!ran_ && !fixed_membership_ && membership.nodes() == nodes_.size());
  fixed_membership_ = std::make_unique<Membership>(std::move(membership));
  for (auto& each : nodes_) {
    each->core->add(StateMachineId::cluster,
                    std::make_unique<ClusterStub>(*fixed_membership_, not_ready_));
  }
  if (when_ready) not_ready_ = nodes_.size();
  not_started_ = nodes_.size();
}

void World::inject(const Fault& fault) {
  faults_.push_back(fault);
  Record record{.type = EventType::fault};
  record.tag = faults_.size() - 1;
  push(std::max(now_, fault.at), std::move(record));
}

Outcome World::run() {
  HEMIOLA_CHECK(!ran_);
  ran_ = true;
  start();
  std::string stuck;
  while (!done()) {
    if (queue_.empty()) {
      stuck = "no events are pending";
      break;
    }
    if (queue_.top().when > options_.deadline.ns) {
      now_ = options_.deadline;
      stuck = "the deadline was reached";
      break;
    }
    if (++popped_ > options_.max_events) {
      stuck = "the limit of events was reached";
      break;
    }
    const QueueEntry due = queue_.pop();
    now_ = Instant{due.when};
    dispatch(due.slot());
  }
  return conclude(std::move(stuck));
}

void World::start() {
  const auto count = static_cast<uint32_t>(nodes_.size());
  network_ = std::make_unique<Network>(options_.network, count, mix(options_.seed, 0x6e77));
  for (NodeId id{0}; id.value < count; ++id.value) {
    Node& each = node(id);
    if (each.killed) continue;
    ++nodes_left_;
    const auto put = [&](Record record) { each.inbox.push_back(allocate(std::move(record))); };
    put({.type = EventType::timer,
         .node = id,
         .number = static_cast<uint32_t>(StateMachineId::cluster)});
    if (options_.membership_store) put({.type = EventType::stored, .node = id});
    if (fixed_membership_) {
      for (NodeId peer{0}; peer.value < count; ++peer.value) {
        if (peer == id) continue;
        Link& path = network_->link(id, peer);
        path.open = path.was_open = true;
        put({.type = EventType::peer_up, .node = id, .peer = peer});
      }
      put({.type = EventType::timer,
           .node = id,
           .number = static_cast<uint32_t>(StateMachineId::cluster),
           .tag = ClusterStub::announce_start});
    }
    each.busy_until = Instant{} + network_->up_to(options_.start_spread);
    schedule_loop(id, each);
  }
}

bool World::done() const {
  if (failure_) return true;
  if (workers_left_ > 0) return false;
  return fixed_membership_ ? not_started_ == 0 : nodes_left_ == 0;
}

Outcome World::conclude(std::string stuck) {
  if (stuck.empty() && !failure_ && fixed_membership_) {
    for (NodeId id{0}; id.value < nodes_.size(); ++id.value) {
      if (node(id).killed || node(id).over) continue;
      handle(id, allocate({.type = EventType::timer,
                           .node = id,
                           .number = static_cast<uint32_t>(StateMachineId::cluster),
                           .tag = ClusterStub::announce_end}));
    }
  }
  Outcome outcome;
  outcome.finished = stuck.empty() && any_over_ && !failure_;
  outcome.over = over_;
  outcome.end = now_;
  outcome.events = events_;
  if (!outcome.finished) {
    if (stuck.empty()) stuck = "no node is left";
    outcome.stuck_reason = stuck + describe_remaining();
  }
  unwind_workers(outcome.finished ? over_.reason : stuck);
  outcome.trace_hash = trace_.hash();
  if (failure_) std::rethrow_exception(failure_);
  return outcome;
}

std::string World::describe_remaining() const {
  std::string text;
  for (size_t id = 0; id < nodes_.size(); ++id) {
    const Node& each = *nodes_[id];
    const std::string name = fmt::format("; node {}", id);
    if (each.killed) {
      text += name + (each.core ? " was killed" : " was never started");
      continue;
    }
    if (each.frozen) text += name + " is frozen";
    if (!each.started && !each.over) text += name + " has not started";
    for (const uint32_t index : each.workers) {
      const Worker& worker = *workers_[index];
      if (!worker.ended()) text.append("; ").append(worker.state());
    }
  }
  return text;
}

void World::unwind_workers(const std::string& reason) {
  ended_ = reason;
  for (auto& worker : workers_) {
    if (worker->ended()) continue;
    if (!worker->over_) worker->over_ = &ended_;
    // With an answer, a killed worker would continue, although a restart has freed its node.
    if (worker->waiting_for_) worker->waiting_for_->done = 0;
    while (!worker->ended()) worker->fiber_.resume();
  }
}

// ---- the event queue

uint32_t World::allocate(Record record) {
  if (free_slots_.empty()) {
    records_.push_back(std::move(record));
    return static_cast<uint32_t>(records_.size() - 1);
  }
  const uint32_t slot = free_slots_.back();
  free_slots_.pop_back();
  records_[slot] = std::move(record);
  return slot;
}

void World::release_slot(uint32_t slot) {
  records_[slot].body = Bytes();
  free_slots_.push_back(slot);
}

void World::push(Instant at, Record record) { push_slot(at, allocate(std::move(record))); }

void World::push_slot(Instant at, uint32_t slot) {
  HEMIOLA_CHECK(at >= now_);
  queue_.push(QueueEntry(at.ns, static_cast<uint32_t>(ties_() >> 32), slot));
}

void World::push_call(const Worker& caller, Call& call, Instant at) {
  const bool is_from_background = caller.id_ == kNoWorker;
  push(at, {.type = EventType::call,
            .is_from_background = is_from_background,
            .node = caller.node_,
            .age = is_from_background ? caller.incarnation_ : node(caller.node_).generation,
            .call = &call});
}

void World::push_resume(const Worker& worker, Instant at) {
  push(at, {.type = EventType::resume,
            .node = worker.node_,
            .number = worker.turn_,
            .tag = worker.index_});
}

Instant World::hand_over(Instant at) {
  const auto most = static_cast<uint64_t>(options_.hand_over.ns);
  return at + options_.hand_over + Duration{static_cast<int64_t>(random_.below(most + 1))};
}

Duration World::time_for(Duration cost, Worker& worker) {
  const Node& state = node(worker.node_);
  Duration time = options_.computer.time_for(cost, worker.node_, worker.random_);
  if (now_ < state.slow_until) {
    time = Duration{std::llround(static_cast<double>(time.ns) * state.slow_factor)};
  }
  worker.frozen_ns_ = state.frozen_ns;
  return time;
}

void World::dispatch(uint32_t slot) {
  Record& record = records_[slot];
  switch (record.type) {
    case EventType::message:
      return arrive(slot);
    case EventType::peer_lost:
      return record.admitted ? enqueue(slot) : arrive(slot);
    case EventType::peer_up:
      return peer_up(slot);
    case EventType::timer:
    case EventType::call:
    case EventType::workers_stopped:
    case EventType::stored:
    case EventType::store_lost:
    case EventType::leave_asked:
      return enqueue(slot);
    case EventType::resume:
      return resume(slot);
    default:
      break;
  }
  const Record event = std::move(record);
  release_slot(slot);
  if (event.type == EventType::loop) {
    node(event.node).loop_due = false;
    run_loop_once(event.node);
  } else if (event.type == EventType::connect) {
    connect(event);
  } else if (event.type == EventType::release) {
    release(event.peer, event.node);
  } else if (event.type == EventType::ask_store) {
    ask_store(event);
  } else if (event.type == EventType::half_open_ends) {
    end_half_open(event);
  } else if (event.type == EventType::freeze_ends) {
    Node& frozen = node(event.node);
    if (frozen.frozen && frozen.freeze_number == event.number) thaw_node(event.node);
  } else {
    apply(faults_[event.tag]);
  }
}

}  // namespace hemiola::sim
