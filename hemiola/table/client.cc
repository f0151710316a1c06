#include "hemiola/table/client.h"

#include <algorithm>
#include <string>
#include <utility>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {
namespace {

constexpr size_t kPushesOpen = 8;
constexpr size_t kTicksOpen = 2;
constexpr size_t kIntendsOpen = 8;
constexpr size_t kAhead = 8;
constexpr uint64_t kUsesPerFlush = 8;
constexpr uint32_t kTicksPerFlush = 16;

}  // namespace

Client::Client(TableSet& tables, WorkerPort& port)
    : tables_(tables),
      port_(port),
      stats_(tables.size()),
      samplers_(tables.sampling(), port.worker(), *this) {
  for (uint32_t t = 0; t < tables_.size(); ++t) {
    const Rows& rows = tables_.rows(TableId{t});
    dirty_.emplace_back(rows.direct() ? 0 : rows.partition().rows());
    stats_[t].waited_for.resize(tables_.place().nodes);
  }
}

// The machine writes into open calls, so they must live until it is done. After the end of the job
// it no longer touches them.
Client::~Client() {
  const auto finish = [&](Call& call) {
    try {
      port_.wait(call);
    } catch (const std::exception&) {
    }
  };
  for (auto& call : pushes_) finish(*call);
  for (auto& call : intends_) finish(*call);
  for (auto& call : ticks_) finish(*call);
  // A change of the membership drops calls, but rows that they name still need backups.
  const auto report = [&](const std::vector<DirtyKeys>& dirty) {
    auto& rows = tables_.unreported[port_.worker().value % tables_.unreported.size()];
    for (const DirtyKeys& keys : dirty) {
      for (const Key key : keys.keys) rows.emplace_back(keys.table, key);
    }
  };
  std::vector<DirtyKeys> rest;
  take_dirty(rest, true);
  for (const auto* dirty : {&rest, &barrier_.dirty, &secure_.dirty}) report(*dirty);
  for (const auto& tick : ticks_) report(tick->dirty);
}

void Client::check_keys(TableId table, std::span<const Key> keys) const {
  if (table.value >= tables_.size()) {
    throw Error("there is no table number " + std::to_string(table.value));
  }
  const TableSpec& spec = tables_.rows(table).options().spec;
  uint32_t largest = 0;
  for (const Key key : keys) largest = std::max(largest, key.value);
  if (largest >= spec.rows) {
    throw Error("key " + std::to_string(largest) + " is out of range in table `" + spec.name +
                "`, which has " + std::to_string(spec.rows) + " rows");
  }
}

void Client::check(TableId table, std::span<const Key> keys, size_t floats,
                   const char* what) const {
  check_keys(table, keys);
  const TableSpec& spec = tables_.rows(table).options().spec;
  if (floats != keys.size() * spec.row_length) {
    throw Error(std::string(what) + " of " + std::to_string(floats) + " floats for " +
                std::to_string(keys.size()) + " rows of table `" + spec.name + "`: its rows have " +
                std::to_string(spec.row_length) + " floats each");
  }
}

void Client::wait_for(TableCall& call, TableId table, Duration TableStats::*kind) {
  if (call.is_done() && call.error.empty()) return;
  const Instant since = port_.now();
  port_.wait(call);
  const Duration waited = port_.now() - since;
  TableStats& stats = stats_[table.value];
  stats.*kind = stats.*kind + waited;
  if (call.waited_for.value < stats.waited_for.size()) {
    auto& blamed = stats.waited_for[call.waited_for.value];
    blamed = blamed + waited;
  }
}

void Client::Dirty::take(std::vector<Key>& into) {
  into.swap(keys_);
  for (const Key key : into) used_[key.value] = 0;
  uses_ = ticks_ = 0;
}

void Client::take_dirty(std::vector<DirtyKeys>& into, bool all) {
  into.resize(tables_.size());
  for (uint32_t t = 0; t < into.size(); ++t) {
    into[t].table = TableId{t};
    into[t].keys.clear();
    dirty_[t].tick();
    if (!all && waits_to_flush(TableId{t})) continue;
    dirty_[t].take(into[t].keys);
    stats_[t].pushed_rows += into[t].keys.size();
  }
}

// Without a staleness bound a worker gathers changes until its rows were used in 8 ticks on
// average: where all nodes work on the same few rows, sending them at each tick would cost more
// than the work. It waits at most 16 ticks, since nodes that do not see each other's changes make
// training diverge.
bool Client::waits_to_flush(TableId table) const {
  const Rows& rows = tables_.rows(table);
  const Dirty& dirty = dirty_[table.value];
  if (!rows.adapts() || rows.options().staleness.bounded() || rows.options().rotated) return false;
  return dirty.uses() < kUsesPerFlush * dirty.size() && dirty.ticks() < kTicksPerFlush;
}

// The size of a tick's batches is known once its call is done.
void Client::count_sent(std::vector<DirtyKeys>& dirty) {
  for (DirtyKeys& keys : dirty) {
    stats_[keys.table.value].bytes_out += std::exchange(keys.sent_bytes, 0);
  }
}

// A call to fill and post. Once `most` are posted it is the oldest, when that is done.
template <class C>
C& Client::next_call(std::deque<std::unique_ptr<C>>& posted, size_t most, TableId table) {
  if (posted.size() < most) {
    posted.push_back(std::make_unique<C>());
  } else {
    wait_for(*posted.front(), table, &TableStats::wait_clock);
    std::rotate(posted.begin(), posted.begin() + 1, posted.end());
  }
  posted.back()->done.store(0, std::memory_order_relaxed);
  posted.back()->worker = port_.worker();
  posted.back()->clock = clock_;
  return *posted.back();
}

void Client::pull(TableId table, std::span<const Key> keys, std::span<float> out) {
  if (const float* row = at_hand(table, keys, out.size())) {
    return vec().copy(out.data(), row, out.size());
  }
  check(table, keys, out.size(), "a pull");
  Rows& rows = tables_.rows(table);
  pointers_.resize(keys.size());
  this->rows(table, keys, Access::read, pointers_);
  const uint32_t length = rows.row_length();
  const auto copy = vec().copy;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i + kAhead < keys.size()) {
      for (uint32_t c = 0; c < length; c += 16) __builtin_prefetch(pointers_[i + kAhead] + c);
    }
    copy(out.data() + i * length, pointers_[i], length);
  }
}

void Client::push(TableId table, std::span<const Key> keys, std::span<const float> deltas) {
  check(table, keys, deltas.size(), "a push");
  Rows& rows = tables_.rows(table);
  const uint32_t length = rows.row_length();
  pointers_.resize(keys.size());
  std::vector<uint32_t> remote;
  if (rows.direct()) {
    locate_direct(rows, keys, pointers_);
  } else if (rows.options().staleness.strict ||
             (rows.any_due() &&
              std::ranges::any_of(keys, [&](Key key) { return rows.due(key); }))) {
    this->rows(table, keys, Access::write, pointers_);
  } else {
    // Any copy will do, however old; where there is none the owner adds.
    for (uint32_t i = 0; i < keys.size(); ++i) {
      pointers_[i] = nullptr;
      if (!rows.adapts() && rows.owns(keys[i])) {
        pointers_[i] = rows.owned(keys[i]);
      } else {
        const uint32_t slot = rows.copies(port_.worker()).find(keys[i]);
        if (slot != Copies::kNone) pointers_[i] = rows.copies(port_.worker()).value(slot);
      }
      if (pointers_[i] == nullptr) {
        remote.push_back(i);
      } else {
        mark_dirty(table, keys[i]);
      }
    }
  }
  const auto add = vec().add;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (pointers_[i] == nullptr) continue;
    LatchGuard guard(rows.latches(), pointers_[i]);
    add(pointers_[i], deltas.data() + i * length, length);
  }
  if (!remote.empty()) push_remote(table, keys, deltas, remote);
}

void Client::push_remote(TableId table, std::span<const Key> keys, std::span<const float> deltas,
                         std::span<const uint32_t> which) {
  const uint32_t length = tables_.rows(table).row_length();
  PushCall& call = next_call(pushes_, kPushesOpen, table);
  call.table = table;
  call.keys.clear();
  call.deltas.clear();
  for (const uint32_t i : which) {
    call.keys.push_back(keys[i]);
    const float* delta = deltas.data() + size_t{i} * length;
    call.deltas.insert(call.deltas.end(), delta, delta + length);
  }
  stats_[table.value].pushed_rows += which.size();
  stats_[table.value].bytes_out += which.size() * (sizeof(Key) + length * sizeof(float));
  port_.post(call);
}

// A copy may have come after a push found none. It has the push only once the loop has seen that.
void Client::settle_pushes() {
  for (; !pushes_.empty(); pushes_.pop_front()) {
    wait_for(*pushes_.front(), pushes_.front()->table, &TableStats::wait_rows);
  }
}

Client::Samples Client::prepare_sample(uint32_t sampler, uint32_t n, Clock first, Clock last) {
  return {samplers_.prepare(sampler, n, first, last)};
}

void Client::sample(Samples samples, std::span<Key> keys) { samplers_.draw(samples.ticket, keys); }

void Client::intend(TableId table, std::span<const Key> keys, Clock first, Clock last) {
  check_keys(table, keys);
  const Rows& rows = tables_.rows(table);
  if (rows.direct() || last <= clock_ || keys.empty()) return;
  if (rows.options().rotated && std::ranges::all_of(keys, [&](Key key) { return rows.owns(key); }))
    return;
  // Under static, bsp and ssp fetch rows of the present clock when they are read.
  const StalenessRule rule = rows.options().staleness;
  if (!rows.adapts() && !rule.push && (rule.bound == 0 || last == clock_ + 1)) return;
  intents_.push_back({table, first, last, {keys.begin(), keys.end()}});
  if (!rows.adapts()) {
    std::vector<Key>& remote = intents_.back().keys;
    const bool for_good = tables_.place().nodes == 2;  // see Keeper::set_up
    std::erase_if(remote, [&](Key key) {
      return rows.at_home(key) || (for_good && rows.row_slots().lasts(key));
    });
    if (std::ranges::all_of(remote, [&](Key key) { return rows.row_slots().lasts(key); })) return;
  }
  if (first > clock_ + 1) return;
  IntendCall& call = next_call(intends_, kIntendsOpen, table);
  call.intents.swap(intents_);
  port_.post(call);
}

void Client::tick() {
  clock_ = clock_ + 1;
  if (tables_.ticks_alone()) return;
  TickCall& call = next_call(ticks_, kTicksOpen, TableId{0});
  count_sent(call.dirty);
  call.unlinkings = tables_.unlinkings.load(std::memory_order_acquire);
  take_dirty(call.dirty, false);
  call.intents.clear();
  call.intents.swap(intents_);
  port_.post(call);
  // The loop publishes this clock after the rows that it covers, so seeing it is enough.
  const Clock slowest{tables_.slowest.load(std::memory_order_acquire)};
  if (!tables_.gate().may_start(clock_, slowest)) {
    wait_for(call, TableId{0}, &TableStats::wait_clock);
  }
}

uint64_t Client::secure(bool wait) {
  // Also without backups what waits_to_flush has held back must go: others get these rows next.
  bool holds_back = false;
  for (uint32_t t = 0; t < tables_.size(); ++t) holds_back |= waits_to_flush(TableId{t});
  if (tables_.copies() < 2 && !holds_back) return 0;
  SecureCall& call = secure_;
  call.done.store(0, std::memory_order_relaxed);
  call.worker = port_.worker();
  call.clock = clock_;
  call.wait = wait;
  take_dirty(call.dirty, true);
  port_.post(call);
  wait_for(call, TableId{0}, &TableStats::wait_clock);
  count_sent(call.dirty);
  return call.point;
}

void Client::await_rows() {
  if (!tables_.any_due()) return;
  TableCall call(TableOp::await_rows);
  call.worker = port_.worker();
  port_.post(call);
  wait_for(call, TableId{0}, &TableStats::wait_rows);
}

void Client::barrier() {
  if (tables_.ticks_alone() && tables_.place().workers() == 1) return;
  BarrierCall& call = barrier_;
  call.done.store(0, std::memory_order_relaxed);
  call.worker = port_.worker();
  call.clock = clock_;
  take_dirty(call.dirty, true);
  port_.post(call);
  wait_for(call, TableId{0}, &TableStats::wait_clock);
  count_sent(call.dirty);
  for (auto& tick : ticks_) {
    wait_for(*tick, TableId{0}, &TableStats::wait_clock);
    count_sent(tick->dirty);
  }
  clock_ = floor_ = call.clock;
}

}  // namespace hemiola
