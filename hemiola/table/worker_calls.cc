#include "hemiola/table/worker_calls.h"

#include <fmt/format.h>

#include <algorithm>

namespace hemiola::table {
namespace {

using Operation = TableCall::Operation;

constexpr Duration kLongWait = seconds(10);

bool is_served(FetchCall* fetch) {
  for (; !fetch->awaited.empty(); fetch->awaited.pop_back()) {
    if (fetch->awaited.back()->is_answered) continue;
    fetch->waited_for = fetch->awaited.back()->owner;
    return false;
  }
  return fetch->missing == 0;
}

bool has_all_rows(FetchCall& call) {
  return is_served(&call) && std::ranges::all_of(call.companions, is_served);
}

// Removes the intents of `table` from the front of `sorted`, and returns them.
std::span<Intent> take_intents(std::span<Intent>& sorted, size_t table) {
  size_t count = 0;
  while (count < sorted.size() && sorted[count].table.value == table) ++count;
  return std::exchange(sorted, sorted.subspan(count)).first(count);
}

std::span<Intent> sort_by_table(std::span<Intent> intents) {
  if (!std::ranges::is_sorted(intents, {}, &Intent::table))
    std::ranges::stable_sort(intents, {}, &Intent::table);
  return intents;
}

}  // namespace

void WorkerCalls::handle(TableCall& call) {
  for (const auto& request : std::exchange(call.requests, {}))
    services_.use(request->table.value).send_request(request);
  if (call.operation == Operation::fetch) {
    auto& fetch = static_cast<FetchCall&>(call);
    services_.use(fetch.table.value).fetch(fetch);
    for (FetchCall* const companion : fetch.companions) {
      companion->worker = call.worker;
      companion->clock = call.clock;
      services_.use(companion->table.value).fetch(*companion);
    }
  } else if (call.operation == Operation::push) {
    for (TablePush& part : static_cast<PushCall&>(call).parts) {
      if (!part.empty()) services_.use(part.table.value).push(call, part);
    }
  } else if (call.operation == Operation::intend) {
    for (auto intents = sort_by_table(static_cast<IntendCall&>(call).intents); !intents.empty();) {
      const size_t table = intents[0].table.value;
      services_.use(table).intend(call, take_intents(intents, table));
    }
  } else if (call.operation == Operation::expire) {
    auto& expire = static_cast<ExpireCall&>(call);
    services_.use(expire.table.value).expire(expire);
  } else if (call.operation == Operation::reserve) {
    auto& reserve = static_cast<ReserveCall&>(call);
    services_.use(reserve.table.value).reserve(reserve);
  } else {
    flush(static_cast<FlushCall&>(call));
  }
  waiting_.push_back({&call, context_.now});
}

void WorkerCalls::flush(FlushCall& call) {
  services_.rebalance_caches();
  std::span<Intent> intents = sort_by_table(call.intents);
  for (size_t table = 0; table < services_.size(); ++table) {
    services_.use(table).flush(call, call.uses[table]);
    if (call.operation == Operation::tick)
      services_.use(table).intend(call, take_intents(intents, table));
  }
  if (call.operation == Operation::safe_point) {
    call.safe_point = context_.tables.has_backups ? safe_points_.add(call.wait) : 0;
  } else if (call.operation != Operation::release) {
    call.barriers_before = clocks_.barriers();
    UnreportedClock& clock = unreported_clocks_.emplace_back(
        UnreportedClock{call.worker, call.clock, call.operation == Operation::barrier, {}});
    for (const auto& service : services_.view()) clock.flushed.push_back(service->flushed());
  }
}

void WorkerCalls::report_delivered_clocks() {
  for (; !unreported_clocks_.empty(); unreported_clocks_.pop_front()) {
    UnreportedClock& next = unreported_clocks_.front();
    for (auto& left = next.flushed; !left.empty(); left.pop_back()) {
      if (!services_.view()[left.size() - 1]->is_delivered(left.back())) return;
    }
    next.at_barrier ? clocks_.worker_at_barrier(next.worker, next.clock)
                    : clocks_.worker_at(next.worker, next.clock);
  }
}

void WorkerCalls::complete_calls() {
  std::erase_if(waiting_, [&](Waiting& waiting) {
    TableCall& call = *waiting.call;
    if (may_complete(call)) {
      if (call.operation != Operation::fetch && call.operation != Operation::reserve)
        call.waited_for = clocks_.slowest_node();
      if (call.operation == Operation::barrier) call.clock = clocks_.start();
      context_.out->complete(call);
      return true;
    }
    if (context_.now < waiting.since + kLongWait) {
      context_.wake_at(waiting.since + kLongWait);
    } else if (!std::exchange(waiting.is_logged, true)) {
      context_.out->log(
          Level::warning,
          fmt::format("worker {} has waited {:.0f} s {}", call.worker.value,
                      (context_.now - waiting.since).seconds(), reason_for_waiting(call)));
    }
    return false;
  });
}

bool WorkerCalls::may_complete(TableCall& call) const {
  switch (call.operation) {
    case Operation::fetch:
      return has_all_rows(static_cast<FetchCall&>(call));
    case Operation::push:
    case Operation::release:
      return !services_.has_backlog();
    case Operation::intend:
    case Operation::expire:
      return true;
    case Operation::reserve: {
      const auto& reserve = static_cast<const ReserveCall&>(call);
      return reserve.wanted.empty() || reserve.granted;
    }
    case Operation::tick:
      return !services_.has_backlog() &&
             context_.tables.tightest_staleness().may_start(call.clock, clocks_.slowest());
    case Operation::barrier:
      return clocks_.barriers() > static_cast<const FlushCall&>(call).barriers_before;
    case Operation::safe_point: {
      const auto& request = static_cast<const FlushCall&>(call);
      return !request.wait || safe_points_.is_safe(request.safe_point);
    }
  }
  return true;
}

std::string WorkerCalls::reason_for_waiting(const TableCall& call) const {
  const std::string slowest =
      fmt::format("node {} is at clock {}", clocks_.slowest_node().value, clocks_.slowest().value);
  if (call.operation == Operation::fetch) return fmt::format("for rows (the slowest: {})", slowest);
  if (call.operation == Operation::reserve) return "for partitions that other workers are using";
  if (call.operation == Operation::barrier) return "at a barrier: " + slowest;
  if (call.operation == Operation::safe_point) return "for its updates to be backed up";
  if (services_.has_backlog())
    return fmt::format("for node {} to process updates", services_.slowest_owner().value);
  return fmt::format("to start clock {}: {}", call.clock.value, slowest);
}

}  // namespace hemiola::table
