#include "hemiola/table/state_machine.h"

#include <algorithm>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

std::string in_seconds(Duration d) { return std::to_string(d.ns / 1'000'000'000) + " s"; }

}  // namespace

TableStateMachine::TableStateMachine(TableSet& tables) : TableStateMachine(tables, true) {}

TableStateMachine::TableStateMachine(TableSet& tables, bool initial)
    : tables_(tables),
      streams_(tables.place().nodes),
      backups_(tables, streams_),
      keeper_(tables, streams_, backups_, initial),
      safe_points_(tables, keeper_, backups_),
      board_(tables.place()) {
  backups_.set_moves([this](TableId table, Key key) { return keeper_.moves_of(table, key); });
}

TableStateMachine::~TableStateMachine() = default;

void TableStateMachine::on(Event& event, Instant now, Outbox& out) {
  keeper_.set_time(now);
  const bool restores = restore_ && restore_->on(event, out);
  if (auto* arrived = std::get_if<MessageArrived>(&event)) {
    if (!restores && !holds_back(arrived->envelope, out)) on_message(arrived->envelope, out);
  } else if (auto* posted = std::get_if<CallPosted>(&event)) {
    on_call(static_cast<TableCall&>(*posted->call), now, out);
  } else if (auto* fired = std::get_if<TimerFired>(&event)) {
    if (fired->tag == Keeper::kPaceTimer) {
      keeper_.on_timer(out);
    } else if (fired->tag == Backups::kTimer) {
      backups_.on_timer();
    } else {
      on_timer(now, out);
    }
  } else if (auto* up = std::get_if<PeerUp>(&event)) {
    if (up->again && up->peer.value < tables_.place().nodes) streams_.resend_unacked(up->peer, out);
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    on_notice(*notice, now, out);
  }
  restore_more(out);
  // While slices move, new backups of all partitions would stand beside all old ones.
  const bool slices_move = restore_ && !restore_->whole();
  safe_points_.settle();
  if (!slices_move) backups_.catch_up(now, safe_points_.waited_for());
  if (safe_points_.advance() || restores) release_waiting(out);
  // The keeper may complete a fetch in any event, and then its worker destroys it.
  std::erase_if(waiting_, [this](const Waiting& w) {
    return w.call->op == TableOp::fetch && may_go_on(*w.call);
  });
  backups_.round(now, !ready_ || safe_points_.waited_for() || (slices_move && tables_.rotated()),
                 out);
}

void TableStateMachine::on_call(TableCall& call, Instant now, Outbox& out) {
  switch (call.op) {
    case TableOp::fetch: {
      auto& fetch = static_cast<FetchCall&>(call);
      keeper_.fetch(fetch, out);
      if (fetch.open) wait(call, now, out);
      return;
    }
    case TableOp::push:
      keeper_.push(static_cast<PushCall&>(call), out);
      break;
    case TableOp::intend: {
      auto& intend = static_cast<IntendCall&>(call);
      keeper_.intend(call.worker, intend.clock, intend.intents, out);
      return out.complete(call);
    }
    case TableOp::tick: {
      auto& tick = static_cast<TickCall&>(call);
      flush(call.worker, Clock{tick.clock.value - 1}, tick.dirty, out);
      keeper_.ticked(tick, out);
      worker_is_at(call.worker, tick.clock, false);
      break;
    }
    case TableOp::barrier: {
      auto& barrier = static_cast<BarrierCall&>(call);
      add_what_was_left_out(barrier.dirty);
      flush(call.worker, barrier.clock, barrier.dirty, out);
      keeper_.at_barrier(call.worker, out);
      worker_is_at(call.worker, barrier.clock, true);
      barrier.clock = kClockNever;
      break;
    }
    case TableOp::secure: {
      auto& secure = static_cast<SecureCall&>(call);
      flush(call.worker, secure.clock, secure.dirty, out);
      if (!backups_.on()) return out.complete(call);
      secure.point = safe_points_.add(secure.wait);
      if (!secure.wait) return out.complete(call);
      break;
    }
    case TableOp::await_rows:
      break;
  }
  wait(call, now, out);
  clocks_moved(out);
}

void TableStateMachine::flush(WorkerId worker, Clock clock, std::vector<DirtyKeys>& dirty,
                              Outbox& out) {
  for (DirtyKeys& keys : dirty) {
    if (!keys.keys.empty()) keeper_.flush(worker, clock, keys, out);
  }
}

// After a barrier rows are the sum of all updates: also sends what codings left in copies.
void TableStateMachine::add_what_was_left_out(std::vector<DirtyKeys>& dirty) {
  for (DirtyKeys& keys : dirty) {
    const Rows& rows = tables_.rows(keys.table);
    keys.whole = rows.options().coding.lossy();
    if (keys.whole) rows.for_each_copy([&](Key key) { keys.keys.push_back(key); });
  }
}

// A worker's clock counts once all its updates from before it are in.
void TableStateMachine::worker_is_at(WorkerId worker, Clock clock, bool barrier) {
  unsettled_.push_back({worker, clock, barrier, keeper_.batches()});
  clocks_settled();
}

bool TableStateMachine::clocks_settled() {
  bool any = false;
  while (!unsettled_.empty() && keeper_.settled(unsettled_.front().batch)) {
    const Unsettled& u = unsettled_.front();
    if (u.barrier) {
      board_.worker_at_barrier(u.worker, u.clock);
    } else {
      board_.worker_at(u.worker, u.clock);
    }
    unsettled_.pop_front();
    any = true;
  }
  return any;
}

void TableStateMachine::on_message(const Envelope& envelope, Outbox& out) {
  const NodeId from = envelope.from;
  if (from.value >= tables_.place().nodes) return;
  const bool has_head = envelope.body.size() >= sizeof(StreamHead);
  if (!has_head || (streams_.accept(envelope) && !take(envelope, out))) {
    out.log(Level::error, "dropped an unreadable message to the tables");
  }
  // Any message may acknowledge a round.
  keeper_.heard_from(from, out);
  backups_.collect(out);
  const auto own = backups_.take_own_safe();
  if (!own.empty()) HEMIOLA_CHECK(keeper_.safe(own));
  clocks_settled() ? clocks_moved(out) : release_waiting(out);
  streams_.acknowledge(from, envelope.kind == Kind::backup_end, out);
}

// False: the message cannot be read.
bool TableStateMachine::take(const Envelope& envelope, Outbox& out) {
  const NodeId from = envelope.from;
  if (envelope.kind >= Kind::backup) return take_survival(envelope, out);
  if (ready_) begin_work(out);
  if (envelope.kind != Kind::mark) return keeper_.take(envelope, out);
  Reader reader(envelope.body);
  const auto message = reader.get<MarkMessage>();
  if (!reader.finished()) return false;
  backups_.keeps_from(from, message.low);
  board_.mark(from, message.mark);
  clocks_moved(out);
  keeper_.renew(from, out);  // whatever the bound: it must not make copies older
  return true;
}

// Tells the others when this node's clock moved, and acts on what is complete now.
void TableStateMachine::clocks_moved(Outbox& out) {
  const NodeId self = tables_.place().self;
  for (;;) {
    const MarkBody& own = board_.own();
    if (own.clock != told_.clock || own.generation != told_.generation) {
      told_ = own;
      const MarkMessage mark{{}, own, keeper_.journal().low()};
      // Owners forget the units of our batches only when they hear that we have dropped these.
      const bool dropped = std::exchange(told_low_, mark.low) != mark.low;
      const bool heard = dropped || !tables_.ticks_unheard() || own.clock == kClockNever;
      for (uint32_t n = 0; heard && n < tables_.place().nodes; ++n) {
        if (NodeId{n} != self) send_in_stream(streams_, NodeId{n}, Kind::mark, out, mark);
      }
    }
    const bool passed = board_.pass_barrier();
    if (passed) keeper_.barrier_passed();
    const Clock complete = board_.slowest();
    if (complete != kClockNever && complete > keeper_.complete()) {
      keeper_.advance(complete, out);
      tables_.slowest.store(complete.value, std::memory_order_release);
    }
    if (!passed) break;
  }
  release_waiting(out);
}

bool TableStateMachine::may_go_on(const TableCall& call) const {
  switch (call.op) {
    case TableOp::fetch:
      return !static_cast<const FetchCall&>(call).open;
    case TableOp::push:
      return !keeper_.backlog();
    case TableOp::intend:
      return true;
    case TableOp::tick:
      return !keeper_.backlog() &&
             tables_.gate().may_start(static_cast<const TickCall&>(call).clock, board_.slowest());
    case TableOp::barrier:
      return static_cast<const BarrierCall&>(call).clock != kClockNever;
    case TableOp::secure:
      return safe_points_.safe(static_cast<const SecureCall&>(call).point);
    case TableOp::await_rows:
      return !tables_.any_due();
  }
  return true;
}

void TableStateMachine::wait(TableCall& call, Instant now, Outbox& out) {
  waiting_.push_back({&call, now, now});
  if (timer_set_) return;
  timer_set_ = true;
  out.wake_at(StateMachineId::table, now + kLongWait, 0);
}

// The keeper completes fetches; other calls complete here.
void TableStateMachine::release_waiting(Outbox& out) {
  for (Waiting& w : waiting_) {
    if (w.call->op != TableOp::barrier) continue;
    auto& barrier = static_cast<BarrierCall&>(*w.call);
    const auto& own = board_.own();
    // A worker that came to the barrier is counted at kClockNever until all have passed it.
    const bool comes = std::any_of(unsettled_.begin(), unsettled_.end(),
                                   [&](const Unsettled& u) { return u.worker == w.call->worker; });
    if (!comes && board_.worker_clock(w.call->worker) != kClockNever) barrier.clock = own.start;
  }
  std::erase_if(waiting_, [&](const Waiting& w) {
    if (w.call->op == TableOp::fetch || !may_go_on(*w.call)) return false;
    w.call->waited_for = board_.slowest_node();
    out.complete(*w.call);
    return true;
  });
}

void TableStateMachine::on_timer(Instant now, Outbox& out) {
  timer_set_ = !waiting_.empty();
  if (timer_set_) out.wake_at(StateMachineId::table, now + seconds(1), 0);
  for (Waiting& w : waiting_) {
    if (now - w.said < kLongWait) continue;
    w.said = now;
    out.log(Level::warning, "worker " + std::to_string(w.call->worker.value) + " has waited " +
                                in_seconds(now - w.since) + " " + why_waits(*w.call));
  }
}

std::string TableStateMachine::why_waits(const TableCall& call) const {
  const auto node = [](NodeId n) { return "node " + std::to_string(n.value); };
  switch (call.op) {
    case TableOp::fetch: {
      const auto owner = keeper_.fetch_waits_for(static_cast<const FetchCall&>(call));
      const std::string from = owner ? "for rows of " + node(*owner) : "for rows";
      return from + " (the slowest: " + board_.why() + ")";
    }
    case TableOp::intend:
      return {};
    case TableOp::push:
    case TableOp::tick:
      if (const auto slow = keeper_.backlog()) return "for " + node(*slow) + " to process updates";
      if (call.op == TableOp::push) return "to send an update";
      return "to start clock " + std::to_string(static_cast<const TickCall&>(call).clock.value) +
             ": " + board_.why();
    case TableOp::barrier:
      return "at a barrier: " + board_.why();
    case TableOp::secure:
      return "for its changes to be on two nodes: " + safe_points_.why();
    case TableOp::await_rows:
      return "for rows that move to this node";
  }
  return {};
}

}  // namespace hemiola
