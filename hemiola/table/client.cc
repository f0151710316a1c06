#include "hemiola/table/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "hemiola/error.h"
#include "hemiola/table/access/cached_access.h"
#include "hemiola/table/access/rotated_access.h"
#include "hemiola/table/access/step_access.h"

namespace hemiola {

namespace {

// Clocks have 31 bits, and an intent may reach 2^30 clocks ahead. Each generation starts at 0.
constexpr int32_t kLastClock = 1'000'000'000;

}  // namespace

using table::TableCall;

Client::Client(TableSet& tables, WorkerPort& port)
    : tables_(tables),
      stats_(tables.size()),
      calls_(std::make_unique<table::CallPoster>(tables, port, stats_)),
      samplers_(tables.sampling(), port.worker(), *this) {
  for (TableId id{0}; id.value < tables.size(); ++id.value) {
    TableStats& stats = stats_[id.value];
    stats.waited_for.resize(tables.place().nodes);
    if (tables[id].rotated) {
      access_.push_back(std::make_unique<table::RotatedAccess>(tables[id], *calls_, stats));
    } else if (tables[id].policy.bypasses_cache()) {
      access_.push_back(std::make_unique<table::StepAccess>(tables, tables[id], *calls_, stats));
    } else {
      access_.push_back(std::make_unique<table::CachedAccess>(tables, tables[id], *calls_, stats));
    }
  }
}

Client::~Client() = default;

table::TableAccess& Client::access(TableId table, std::span<const Key> keys) const {
  if (table.value >= tables_.size())
    throw Error(fmt::format("there is no table number {}", table.value));
  const TableSpec& spec = tables_.options(table).spec;
  uint64_t largest = 0;
  for (size_t i = 0; i < keys.size() && !spec.sparse(); ++i)
    largest = std::max(largest, keys[i].value);
  if (!spec.sparse() && largest >= spec.rows) {
    throw Error(fmt::format("key {} is out of range in table `{}`, which has {} rows", largest,
                            spec.name, spec.rows));
  }
  return *access_[table.value];
}

table::ReadTime Client::read_time(TableId table) const {
  const TableOptions& options = tables_.options(table);
  const Clock needed = options.staleness.needed(clock_, floor_);
  return {clock_, options.sabotage == Sabotage::bound_off_by_one ? needed + -1 : needed};
}

void Client::pull(TableId table, std::span<const Key> keys, std::span<float> out,
                  table::ReadKind kind) {
  table::KeyBatch& batch = batch_of(table, keys);
  const TableSpec& spec = tables_.options(table).spec;
  if (keys.empty() && out.empty()) return;
  if (keys.empty() || out.empty() || out.size() % keys.size() != 0 ||
      out.size() / keys.size() > spec.row_length) {
    throw Error(fmt::format(
        "cannot pull {} floats for {} rows of table `{}`, whose rows have {} floats each",
        out.size(), keys.size(), spec.name, spec.row_length));
  }
  // Each row is pulled to the first position of its key, and copied from there to the others.
  positions_.resize(batch.keys.size());
  for (size_t i = keys.size(); i-- > 0;) positions_[batch.places[i]] = static_cast<uint32_t>(i);
  const table::RowTargets firsts{out.data(), out.size() / keys.size(), positions_};
  pull(std::array{Read{table, &batch, firsts}}, kind);
  const size_t repeated = keys.size() - batch.keys.size();
  repetitions_.resize(repeated);
  for (size_t i = 0, count = 0; count < repeated; ++i) {
    repetitions_[count] = {&out[i * firsts.columns], firsts[batch.places[i]]};
    count += positions_[batch.places[i]] != i;
  }
  copy_rows(repetitions_, firsts.columns);
}

void Client::pull(std::span<const Read> reads, table::ReadKind kind) {
  fetches_.clear();
  for (const auto& [table, batch, out] : reads) {
    if (auto* fetch = access_[table.value]->begin_pull(read_time(table), kind, *batch, out))
      fetches_.push_back(fetch);
  }
  while (!fetches_.empty()) {
    calls_->fetch(fetches_, clock_);
    for (table::FetchCall*& fetch : fetches_) fetch = access_[fetch->table.value]->continue_pull();
    std::erase(fetches_, nullptr);
  }
}

void Client::push(TableId table, std::span<const Key> keys, std::span<const float> updates,
                  OptimizerStep step) {
  push(std::array{Update{table, keys, updates, step}});
}

// All waiting happens before the first change. If the generation ends, the pushes are therefore
// either done for all tables or not begun for any.
void Client::push(std::span<const Update> pushes) {
  bool reports = false;
  for (const auto& [table, keys, updates, step] : pushes) {
    table::TableAccess& rows = access(table, keys);
    const uint32_t length = tables_[table].format.pushed_length();
    if (updates.size() != keys.size() * length) {
      throw Error(fmt::format(
          "cannot push {} floats for {} rows of table `{}`, which needs {} floats per row",
          updates.size(), keys.size(), tables_.options(table).spec.name, length));
    }
    has_strict_updates_ |= tables_.options(table).staleness.strict;
    if (keys.empty()) continue;
    rows.prepare_push(read_time(table), keys, updates);
    reports |= rows.reports_pushes();
  }
  table::PushCall* const call =
      reports ? &calls_->next_push(pushes[0].table, pushes.size()) : nullptr;
  for (size_t i = 0; i < pushes.size(); ++i) {
    const auto& [table, keys, updates, step] = pushes[i];
    table::TableAccess& rows = *access_[table.value];
    if (!keys.empty()) rows.push(step, rows.reports_pushes() ? &call->parts[i] : nullptr);
  }
  if (call && !std::ranges::all_of(call->parts, &table::TablePush::empty))
    calls_->post(*call, clock_);
}

void Client::rows(TableId table, std::span<const Key> keys, Access how, std::span<float*> out) {
  table::TableAccess& rows = access(table, keys);
  if (tables_.options(table).growth.any()) {
    throw Error(
        fmt::format("table `{}` uses admit_after or expire_after, so its rows cannot be accessed "
                    "in place; pull them and push updates instead",
                    tables_.options(table).spec.name));
  }
  if (how == Access::write && !tables_[table].format.adds()) {
    throw Error(
        fmt::format("table `{}` has an optimizer, so its rows cannot be changed in place; push "
                    "gradients instead",
                    tables_.options(table).spec.name));
  }
  has_strict_updates_ |= how == Access::write && tables_.options(table).staleness.strict;
  if (const auto array = direct(table)) {
    for (size_t i = 0; i < keys.size(); ++i) out[i] = array->base + keys[i].value * array->stride;
    stats_[table.value].local_rows += keys.size();
  } else if (!keys.empty()) {
    rows.rows(read_time(table), keys, how, out);
  }
}

float* Client::row(TableId table, Key key, Access how) {
  float* pointer = nullptr;
  rows(table, {&key, 1}, how, {&pointer, 1});
  return pointer;
}

table::KeyBatch& Client::batch_of(TableId table, std::span<const Key> keys) {
  return access(table, keys).batch_of(keys);
}

Latches& Client::latches(TableId table) { return *tables_[table].latches; }

std::optional<Parameters::Direct> Client::direct(TableId id) const {
  const table::NodeTable& table = tables_[id];
  if (!table.is_local || !table.format.adds() || tables_.recovers()) return std::nullopt;
  return table.store->array();
}

void Client::intend(TableId table, std::span<const Key> keys, Clock first, Clock last) {
  intend(std::array{Use{table, keys}}, first, last);
}

void Client::intend(std::span<const Use> uses, Clock first, Clock last) {
  // Intents for later clocks are passed on with the next tick.
  const bool is_urgent = first <= clock_ + 1;
  const size_t before = intents_.size();
  for (const auto& [table, keys] : uses) {
    table::TableAccess& rows = access(table, keys);
    if (tables_[table].is_local || last <= clock_ || keys.empty()) continue;
    intents_.push_back({table, first, last, rows.announce(keys, std::max(first, clock_), last)});
    if (intents_.back().keys.empty()) intents_.pop_back();
    if (is_urgent) rows.request_announced(read_time(table));
  }
  if (!is_urgent || (intents_.size() == before && !calls_->has_requests())) return;
  table::IntendCall& call = calls_->next_intend();
  call.intents.swap(intents_);
  calls_->post(call, clock_);
}

Key Client::reserve_next(TableId table, std::span<const Key> wanted) {
  return change_reservation(table, wanted).value();
}

void Client::release_reservation(TableId table) { change_reservation(table, {}); }

std::optional<Key> Client::change_reservation(TableId table, std::span<const Key> wanted) {
  release_rows();
  table::ReserveCall call;
  call.table = table;
  call.wanted = wanted;
  calls_->post(call, clock_);
  calls_->wait(call, table, &TableStats::wait_rows);
  return call.granted;
}

bool Client::is_available(TableId table, Key key) const {
  uint8_t available = 0;
  is_available(table, {&key, 1}, {&available, 1});
  return available != 0;
}

void Client::is_available(TableId table, std::span<const Key> keys, std::span<uint8_t> out) const {
  access_[table.value]->is_available(read_time(table), keys, out);
}

bool Client::is_local(TableId table) const { return tables_[table].is_local; }

Client::Samples Client::prepare_sample(uint32_t sampler, uint32_t n, Clock first, Clock last) {
  return {samplers_.prepare(sampler, n, first, last)};
}

void Client::sample(Samples samples, std::span<Key> keys) { samplers_.draw(samples.ticket, keys); }

table::FlushCall& Client::prepare_flush(TableCall::Operation operation) {
  table::FlushCall& call = calls_->next_flush();
  call.operation = operation;
  for (size_t table = 0; table < access_.size(); ++table)
    access_[table]->release_rows(call.uses[table]);
  return call;
}

void Client::release_rows() {
  if (std::ranges::none_of(access_, &table::TableAccess::holds_rows)) return;
  calls_->post(prepare_flush(TableCall::Operation::release), clock_);
}

void Client::tick() {
  has_strict_updates_ = false;
  if (clock_.value >= kLastClock && !tables_.ticks_are_local()) {
    throw Error(
        fmt::format("a worker has taken {} steps, which is the limit of its clock; resume the "
                    "job from its last checkpoint",
                    kLastClock));
  }
  clock_ = Clock{std::min(clock_.value + 1, kLastClock)};
  if (tables_.ticks_are_local()) return;
  table::FlushCall& call = prepare_flush(TableCall::Operation::tick);
  for (TableId id{0}; id.value < access_.size(); ++id.value)
    access_[id.value]->request_announced(read_time(id));
  call.intents.swap(intents_);
  calls_->post(call, clock_);
  // The event loop publishes the slowest clock only after the rows that it covers, so a worker that
  // sees a high enough value need not wait for the call.
  const Clock slowest{tables_.slowest.load(std::memory_order_acquire)};
  if (!tables_.tightest_staleness().may_start(clock_, slowest))
    calls_->wait(call, TableId{0}, &TableStats::wait_clock);
}

uint64_t Client::request_safe_point(bool wait) {
  if (tables_.ticks_are_local()) return 0;
  if (has_strict_updates_) tick();
  table::FlushCall& call = prepare_flush(TableCall::Operation::safe_point);
  call.wait = wait;
  calls_->post(call, clock_);
  if (!tables_.has_backups) return 0;
  calls_->wait(call, TableId{0}, &TableStats::wait_clock);
  return call.safe_point;
}

void Client::expire(TableId table, uint64_t step) {
  table::ExpireCall call;
  call.table = table;
  call.step = step;
  while (call.next_partition < tables_[table].homes.size()) {
    calls_->post(call, clock_);
    calls_->wait(call, table, &TableStats::wait_clock);
  }
}

void Client::barrier() {
  if (tables_.ticks_are_local() && tables_.place().workers() == 1) return;
  table::FlushCall& call = prepare_flush(TableCall::Operation::barrier);
  calls_->post(call, clock_);
  calls_->wait_for_flushes();
  clock_ = floor_ = call.clock;
  has_strict_updates_ = false;
}

}  // namespace hemiola
