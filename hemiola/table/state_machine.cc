#include "hemiola/table/state_machine.h"

#include <algorithm>

#include "hemiola/table/recovery/recovery.h"
#include "hemiola/table/rotation/rotation.h"
#include "hemiola/table/row_service.h"
#include "hemiola/table/worker_calls.h"

namespace hemiola {
namespace {

auto make_services(table::Context& context) {
  std::vector<std::unique_ptr<table::TableService>> services;
  for (TableId id{0}; id.value < context.tables.size(); ++id.value) {
    table::NodeTable& table = context.tables[id];
    if (table.rotated) {
      services.push_back(std::make_unique<table::Rotation>(context, table));
    } else {
      services.push_back(std::make_unique<table::RowService>(context, table));
    }
  }
  return services;
}

}  // namespace

class TableStateMachine::Parts {
 public:
  Parts(TableSet& tables, RowSource* lost_rows);

  void on(Event& event, Instant now, Outbox& out);
  void end_generation();
  bool is_replicated() const {
    return !recovery_ && std::ranges::all_of(services_.view(), &table::TableService::is_replicated);
  }
  const table::Services& services() const { return services_; }
  RowsRecovered recovered() const { return recovered_; }

 private:
  void take_event(Event& event);
  void take_sections();
  bool handle(table::ReceivedSection section);
  void advance_clocks();
  void report_progress();
  void set_timer();

  table::Context context_;
  table::Services services_;
  table::ClockTree clocks_;
  table::SafePoints safe_points_;
  table::WorkerCalls calls_;
  std::optional<table::Recovery> recovery_;  // until the services have started

  uint32_t barriers_ = 0;  // the number of barriers that the services have been told about
  bool connected_ = false;
  bool reported_ready_ = false;
  bool reported_replicated_ = false;
  uint32_t replicated_nodes_ = 0;  // on the leader: the nodes that have reported complete backups
  RowsRecovered recovered_;
  std::vector<Instant> timers_;  // the times of the timers that have not fired yet
};

TableStateMachine::Parts::Parts(TableSet& tables, RowSource* lost_rows)
    : context_(tables),
      services_(context_, make_services(context_)),
      clocks_(context_.place, context_.frames, tables.ticks_send_no_messages()),
      safe_points_(context_, services_),
      calls_(context_, services_, clocks_, safe_points_) {
  if (tables.recovers()) {
    recovery_.emplace(context_, services_.use_all(), lost_rows);
    return;
  }
  for (NodeId node{0}; node.value < context_.place.participants(); ++node.value) {
    context_.identities.push_back(TableSet::identity_of_initial_node(node));
  }
  for (const auto& service : services_.use_all()) service->start();
}

void TableStateMachine::Parts::on(Event& event, Instant now, Outbox& out) {
  context_.now = now;
  context_.out = &out;
  context_.wake.reset();
  context_.frames.begin_event(out);
  take_event(event);
  // Sections that this node sends to itself are handled within the same event.
  do {
    take_sections();
    if (recovery_ && recovery_->proceed()) recovery_.reset();
    if (!recovery_ && !context_.frames.receive_own()) {
      advance_clocks();
      safe_points_.begin_commit();
      services_.poll();
      safe_points_.end_commits();
      report_progress();
    }
  } while (context_.frames.receive_own());
  calls_.complete_calls();
  context_.frames.flush();
  set_timer();
}

void TableStateMachine::Parts::take_event(Event& event) {
  if (const auto* arrived = std::get_if<MessageArrived>(&event)) {
    if (context_.frames.receive(arrived->envelope)) return;
    context_.out->log(Level::error, "dropped an unreadable message to the tables");
  } else if (const auto* posted = std::get_if<CallPosted>(&event)) {
    calls_.handle(static_cast<table::TableCall&>(*posted->call));
  } else if (const auto* fired = std::get_if<TimerFired>(&event)) {
    std::erase(timers_, Instant{static_cast<int64_t>(fired->tag)});
  } else if (const auto* up = std::get_if<PeerUp>(&event)) {
    if (up->again && up->peer.value < context_.place.participants())
      context_.frames.link_restored(up->peer);
  } else if (const auto* notice = std::get_if<Notice>(&event)) {
    if (std::holds_alternative<JobStarted>(*notice)) context_.tables.unreported_recovery = {};
    if (!std::holds_alternative<Connected>(*notice) || std::exchange(connected_, true)) return;
    if (recovery_) recovery_->begin();
  }
}

void TableStateMachine::Parts::take_sections() {
  auto& received = context_.frames.received();
  while (!received.empty()) {
    table::ReceivedSection section = std::move(received.front());
    received.pop_front();
    if (!handle(std::move(section)))
      context_.out->log(Level::error, "dropped an unreadable message to the tables");
  }
}

bool TableStateMachine::Parts::handle(table::ReceivedSection section) {
  using table::Section;
  // The sections of clocks and barriers belong to no table, and also occur in a job without any.
  const bool has_table = section.table.value < services_.size();
  if (recovery_) return has_table && recovery_->handle(std::move(section));
  switch (section.kind) {
    case Section::mark:
    case Section::progress:
      return clocks_.handle(section);
    case Section::ping:
      context_.frames.open(section.from, Section::pong);
      return true;
    case Section::pong:
      safe_points_.on_pong();
      return true;
    case Section::replicated:
      if (++replicated_nodes_ == context_.place.nodes) context_.out->notify(RebalanceReady{});
      return true;
    default:
      return has_table && services_.use(section.table.value).handle(section);
  }
}

void TableStateMachine::Parts::advance_clocks() {
  calls_.report_delivered_clocks();
  clocks_.update();
  const Clock slowest = clocks_.slowest();
  if (slowest.value <= context_.tables.slowest.load(std::memory_order_relaxed)) return;
  const bool at_barrier = std::exchange(barriers_, clocks_.barriers()) != clocks_.barriers();
  for (const auto& service : services_.use_all()) {
    if (at_barrier) service->advance(clocks_.start(), true);
    if (!at_barrier || slowest > clocks_.start()) service->advance(slowest, false);
  }
  context_.tables.slowest.store(slowest.value, std::memory_order_release);
}

void TableStateMachine::Parts::report_progress() {
  if (!connected_ || reported_replicated_) return;
  if (!reported_ready_ &&
      !std::ranges::all_of(services_.view(), &table::TableService::is_ready_for_workers))
    return;
  const Place& place = context_.place;
  reported_replicated_ = place.leaves() || is_replicated();
  if (!reported_ready_) recovered_ = context_.tables.unreported_recovery;
  // Until all partitions are replicated, the copies on leaving nodes may be the only backups. So
  // StateReady asks those nodes to stay, and is sent again when they are no longer needed.
  const bool will_rebalance =
      std::ranges::any_of(services_.view(), &table::TableService::needs_rebalancing);
  if (!reported_ready_ || (reported_replicated_ && place.leaving > 0)) {
    context_.out->notify(StateReady{StateMachineId::table, recovered_,
                                    !reported_replicated_ && place.leaving > 0, will_rebalance});
  }
  reported_ready_ = true;
  if (reported_replicated_ && !place.leaves() && will_rebalance) {
    context_.frames.open(NodeId{0}, table::Section::replicated);
  }
}

// A timer cannot be cancelled, so a new one is set only if none will fire early enough.
void TableStateMachine::Parts::set_timer() {
  if (!context_.wake) return;
  const Instant when = *context_.wake;
  if (std::ranges::any_of(timers_, [&](Instant timer) { return timer <= when; })) return;
  timers_.push_back(when);
  context_.out->wake_at(StateMachineId::table, when, static_cast<uint64_t>(when.ns));
}

void TableStateMachine::Parts::end_generation() {
  Outbox discarded;
  context_.out = &discarded;
  context_.frames.begin_event(discarded);
  for (const auto& service : services_.use_all()) service->end_generation();
}

TableStateMachine::TableStateMachine(TableSet& tables, RowSource* lost_rows)
    : parts_(std::make_unique<Parts>(tables, lost_rows)) {}

TableStateMachine::~TableStateMachine() = default;

void TableStateMachine::on(Event& event, Instant now, Outbox& out) { parts_->on(event, now, out); }

void TableStateMachine::end_generation() { parts_->end_generation(); }

RowsRecovered TableStateMachine::rows_recovered() const { return parts_->recovered(); }

bool TableStateMachine::is_replicated() const { return parts_->is_replicated(); }

uint64_t TableStateMachine::polls() const { return parts_->services().polls(); }

TableStateMachine::Bookkeeping TableStateMachine::bookkeeping() const {
  Bookkeeping sum;
  for (const auto& service : parts_->services().view()) service->add_bookkeeping(sum);
  return sum;
}

}  // namespace hemiola
