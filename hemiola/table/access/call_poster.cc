#include "hemiola/table/access/call_poster.h"

#include <algorithm>

#include "hemiola/table/node_table.h"

namespace hemiola::table {
namespace {

constexpr size_t kPushesInFlight = 4;
constexpr size_t kFlushesInFlight = 2;
constexpr size_t kIntendsInFlight = 8;

}  // namespace

CallPoster::CallPoster(TableSet& tables, WorkerPort& port, std::vector<TableStats>& stats)
    : tables_(tables), port_(port), stats_(stats) {}

CallPoster::~CallPoster() {
  const auto finish = [&](Call& call) {
    try {
      if (!call.is_done()) port_.wait(call);
    } catch (const std::exception&) {  // the generation has ended, which also ends the call
    }
  };
  for (const auto& call : intends_) finish(*call);
  for (const auto& call : pushes_) {
    finish(*call);
    for (TablePush& part : call->parts)
      tables_[part.table].leave_unreported(part.owned, part.remote);
  }
  for (const auto& call : flushes_) {
    finish(*call);
    for (TableId table{0}; table.value < call->uses.size(); ++table.value) {
      tables_[table].leave_unreported(call->uses[table.value].owned);
    }
  }
}

// The oldest call is at the front of `calls`, and is reused if it is done.
template <class C>
C& CallPoster::next(std::deque<std::unique_ptr<C>>& calls, size_t max_calls, TableId table) {
  if (calls.size() < max_calls && (calls.empty() || !calls.front()->is_done())) {
    calls.push_back(std::make_unique<C>());
    calls.back()->done.store(1, std::memory_order_relaxed);
  } else {
    wait(*calls.front(), table, &TableStats::wait_clock);
    std::ranges::rotate(calls, calls.begin() + 1);
  }
  return *calls.back();
}

PushCall& CallPoster::next_push(TableId table, size_t parts) {
  PushCall& call = next(pushes_, kPushesInFlight, table);
  if (call.parts.size() < parts) call.parts.resize(parts);
  return call;
}

FlushCall& CallPoster::next_flush() {
  FlushCall& call = next(flushes_, kFlushesInFlight, TableId{0});
  call.uses.resize(tables_.size());
  call.intents.clear();
  count_sent(call);
  return call;
}

IntendCall& CallPoster::next_intend() {
  IntendCall& call = next(intends_, kIntendsInFlight, TableId{0});
  call.intents.clear();
  return call;
}

void CallPoster::post(TableCall& call, Clock clock) {
  call.clock = clock;
  call.requests = std::exchange(requests_, {});
  port_.post(call);
}

void CallPoster::fetch(std::span<FetchCall* const> calls, Clock clock) {
  FetchCall& first = *calls[0];
  first.companions.assign(calls.begin() + 1, calls.end());
  post(first, clock);
  wait(first, first.table, &TableStats::wait_rows);
}

void CallPoster::wait(TableCall& call, TableId table, Duration TableStats::* kind) {
  if (call.is_done() && call.error.empty()) return;
  const Instant since = port_.now();
  port_.wait(call);
  if (stats_.empty()) return;  // a barrier in a job without tables
  const Duration waited = port_.now() - since;
  TableStats& stats = stats_[table.value];
  stats.*kind = stats.*kind + waited;
  if (call.waited_for.value < tables_.place().nodes) stats.add_wait_for(call.waited_for, waited);
}

void CallPoster::wait_for_pushes() {
  for (const auto& call : pushes_) wait(*call, call->parts[0].table, &TableStats::wait_rows);
}

void CallPoster::wait_for_flushes() {
  for (const auto& call : flushes_) {
    wait(*call, TableId{0}, &TableStats::wait_clock);
    count_sent(*call);
  }
}

void CallPoster::count_sent(FlushCall& call) {
  for (size_t table = 0; table < call.uses.size(); ++table) {
    stats_[table].pushed_rows += std::exchange(call.uses[table].sent_rows, 0);
    stats_[table].bytes_out += std::exchange(call.uses[table].sent_bytes, 0);
  }
}

}  // namespace hemiola::table
