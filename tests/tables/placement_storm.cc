#include "tests/tables/placement_storm.h"

#include <algorithm>
#include <map>

#include "hemiola/unstable/kernels/vec.h"
#include "tests/tables/numbered_rows.h"

namespace hemiola::storm {
namespace {

constexpr TableId kTable{0};
// Has a row per worker and a cell per key, which holds the total that the worker has added.
constexpr TableId kTotalsTable{1};
constexpr uint32_t kSharedCell = 1;
// Between 2^23 and 2^24, the floats are exactly the integers.
constexpr float kIntegersFrom = 8'388'608;

class Worker {
 public:
  Worker(WorkerPort& port, TableSet& tables, const Storm& storm, Ledger& ledger)
      : port_(port),
        storm_(storm),
        ledger_(ledger),
        client_(tables, port),
        random_(mix(storm.seed, 78, port.worker().value)),
        cell_(2 + port.worker().value),
        initial_(size_t{storm.rows} * storm.cells()),
        seen_(initial_.size()),
        own_(storm.rows),
        published_(storm.rows) {
    const TableSpec& spec = tables.options(kTable).spec;
    for (uint32_t k = 0; k < storm.rows; ++k) {
      initialise_row(spec, oracle::key_of(spec, k),
                     {initial_.data() + size_t{k} * storm.cells(), storm.cells()});
    }
    seen_ = initial_;
  }

  void run() {
    for (uint32_t round = 0; round < storm_.rounds; ++round) {
      half_round(false);
      half_round(true);
    }
    drain();
  }

 private:
  struct PendingIntent {
    Clock announced_at;
    Clock first;
    Clock last;
    std::vector<Key> keys;
  };
  struct PendingSamples {
    Client::Samples samples;
    Clock first;
    uint32_t remaining = 0;
  };
  struct DeferredWrite {
    Key key;
    float* row;
  };

  [[noreturn]] void violation(const std::string& what) const {
    throw Violation("worker " + std::to_string(port_.worker().value) + " at clock " +
                    std::to_string(client_->clock().value) + " " + what);
  }
  float* initial_row(Key key) { return initial_.data() + size_t{key.value} * storm_.cells(); }

  void pause() {
    const Duration time{static_cast<int64_t>(random_.below(storm_.work.ns + 1))};
    storm_.sleeps ? port_.sleep(time) : port_.spend(time);
  }

  void half_round(bool subtracting);
  void one_clock();
  void one_call();
  void subtract_additions(Key key);
  void publish_totals();
  void check_totals(bool expect_initial);
  void drain();

  Key draw_key();
  std::vector<Key> draw(uint32_t count);
  void intend();
  void announce_intent(std::vector<Key> keys, Clock first, Clock last, bool will_use);

  void record_addition(Key key, float amount);
  void announce_samples();
  void use_samples();
  void push(const std::vector<Key>& keys, float amount);
  void increment(Key key, float* row);
  void increment_in_place();
  void pull(const std::vector<Key>& keys);
  void prefetch_and_pull(const std::vector<Key>& keys);
  void read_in_place(const std::vector<Key>& keys);
  void check(Key key, const float* row, const float* at_least, float own_low, float own_high);
  void check(Key key, const float* row) {
    check(key, row, seen_.data() + size_t{key.value} * storm_.cells(), own_[key.value],
          own_[key.value]);
  }

  WorkerPort& port_;
  const Storm& storm_;
  Ledger& ledger_;
  oracle::NumberedClient client_;
  Random random_;
  uint32_t cell_;
  std::vector<float> initial_;    // by key and cell
  std::vector<float> seen_;       // by key and cell: the largest value that this worker has seen
  std::vector<float> own_;        // by key: what this worker has added and not yet subtracted
  std::vector<float> published_;  // by key: how much of that is in kTotalsTable
  std::vector<PendingIntent> pending_intents_;
  std::vector<PendingSamples> pending_samples_;
  std::vector<Key> due_keys_;                   // of the intents that have become due in this clock
  std::vector<DeferredWrite> deferred_writes_;  // are made at the end of the clock
  Clock last_intent_end_;
  bool subtracting_ = false;
};

// Adds to rows for some clocks, or subtracts all earlier additions, and announces intents
// meanwhile. Then all workers wait at a barrier and check the totals.
void Worker::half_round(bool subtracting) {
  subtracting_ = subtracting;
  std::vector<Key> remaining;
  if (subtracting) {
    for (uint32_t k = 0; k < storm_.rows; ++k) {
      if (own_[k] != 0) remaining.push_back(Key{k});
    }
    shuffle(remaining, random_);
  }
  for (uint32_t clock = 0; clock < storm_.clocks; ++clock) {
    one_clock();
    const size_t left_for_later = remaining.size() * (storm_.clocks - 1 - clock) / storm_.clocks;
    for (; remaining.size() > left_for_later; remaining.pop_back())
      subtract_additions(remaining.back());
    if (clock + 1 < storm_.clocks) client_->tick();
    if (!random_.chance(storm_.burst_chance)) continue;
    for (int32_t i = 0; i < storm_.max_clocks_ahead; ++i) client_->tick();
  }
  publish_totals();
  client_->barrier();
  check_totals(subtracting);
  client_->barrier();  // no worker may change a row until all have checked it
  if (subtracting) seen_ = initial_;
}

void Worker::one_clock() {
  const Clock now = client_->clock();
  due_keys_.clear();
  std::erase_if(pending_intents_, [&](const PendingIntent& intent) {
    if (intent.first > now) return false;
    due_keys_.insert(due_keys_.end(), intent.keys.begin(), intent.keys.end());
    const bool in_time = intent.announced_at < intent.first && now < intent.last;
    for (const Key key : intent.keys) {
      ledger_.intended_rows += in_time ? 1 : 0;
      ledger_.intended_rows_present += in_time && client_.is_available(kTable, key) ? 1 : 0;
    }
    return true;
  });
  for (uint32_t i = 0; i < storm_.calls; ++i) {
    if (random_.chance(storm_.intents)) intend();
    if (!storm_.sampling.empty() && random_.chance(0.3)) announce_samples();
    pause();
    one_call();
    use_samples();
  }
  for (const DeferredWrite& deferred : deferred_writes_) increment(deferred.key, deferred.row);
  deferred_writes_.clear();
}

void Worker::one_call() {
  const uint64_t kind = random_.below(subtracting_ ? 4 : 10);
  const auto keys = draw(1 + static_cast<uint32_t>(random_.below(storm_.keys_per_call)));
  if (kind == 0) return pull(keys);
  if (kind == 1) return prefetch_and_pull(keys);
  if (kind == 2) return read_in_place(keys);
  if (kind == 3) return client_.prefetch(kTable, keys);
  if (kind <= 5 && client_.writes_in_place(kTable)) return increment_in_place();
  push(keys, 1);
  if (kind >= 8) pull(keys);  // a worker sees its own writes at once
}

// Subtracts all that this worker has added to a row, in one or two pushes.
void Worker::subtract_additions(Key key) {
  const float all = own_[key.value];
  const float part = static_cast<float>(random_.below(static_cast<uint64_t>(all) + 1));
  if (part != 0) push({key}, -part);
  if (all - part != 0) push({key}, part - all);
  if (random_.chance(0.3)) pull({key});
}

void Worker::publish_totals() {
  std::vector<float> deltas(storm_.rows);
  for (uint32_t k = 0; k < storm_.rows; ++k) deltas[k] = own_[k] - published_[k];
  published_ = own_;
  const Key row{port_.worker().value};
  client_.push(kTotalsTable, {&row, 1}, deltas);
}

// Checks that every row equals its initial value plus the totals that the workers have published.
void Worker::check_totals(bool expect_initial) {
  std::vector<float> totals(size_t{storm_.workers()} * storm_.rows);
  std::vector<Key> keys;
  for (uint32_t w = 0; w < storm_.workers(); ++w) keys.push_back(Key{w});
  client_.pull(kTotalsTable, keys, totals);
  std::vector<float> row(storm_.cells());
  for (uint32_t k = 0; k < storm_.rows; ++k) {
    const Key key{k};
    std::vector<float> expected(initial_row(key), initial_row(key) + storm_.cells());
    for (uint32_t w = 0; w < storm_.workers(); ++w) {
      expected[2 + w] += totals[size_t{w} * storm_.rows + k];
      expected[kSharedCell] += totals[size_t{w} * storm_.rows + k];
    }
    client_.pull(kTable, {&key, 1}, row);
    ++ledger_.reads;
    for (uint32_t c = 0; c < storm_.cells(); ++c) {
      if (row[c] == expected[c] && (!expect_initial || row[c] == initial_row(key)[c])) continue;
      violation("reads " + std::to_string(row[c] - initial_row(key)[c]) + " in cell " +
                std::to_string(c) + " of row " + std::to_string(k) + ", where " +
                std::to_string(expected[c] - initial_row(key)[c]) + " were added, after a barrier");
    }
  }
}

// Waits until all finite intents have expired and all messages have arrived.
void Worker::drain() {
  while (client_->clock() < last_intent_end_) client_->tick();
  for (int i = 0; i < 4; ++i) {
    client_->tick();
    port_.sleep(storm_.drain_time);
  }
  client_->barrier();
  for (int i = 0; i < 2; ++i) {
    client_->tick();
    port_.sleep(storm_.drain_time);
  }
}

Key Worker::draw_key() {
  if (!due_keys_.empty() && random_.chance(0.5)) {
    return due_keys_[random_.below(due_keys_.size())];
  }
  const uint32_t among = random_.chance(0.5) ? std::min(storm_.hot, storm_.rows) : storm_.rows;
  return Key{random_.below(among)};
}

std::vector<Key> Worker::draw(uint32_t count) {
  std::vector<Key> keys;
  for (uint32_t i = 0; i < count; ++i) keys.push_back(draw_key());
  return keys;
}

// Announces a random intent. Half of the intents are accurate and in time. The others are late,
// unused, far too early, empty or long.
void Worker::intend() {
  const Clock now = client_->clock();
  const auto upto = [&](uint64_t n) { return static_cast<int32_t>(random_.below(n)); };
  auto keys = draw(1 + static_cast<uint32_t>(random_.below(2 * storm_.keys_per_call)));
  const uint64_t kind = random_.below(10);
  if (kind < 5) {
    const int32_t ahead = upto(4);
    return announce_intent(keys, now + ahead, now + (ahead + 1 + upto(2)), true);
  }
  if (kind == 5) return announce_intent(keys, now + (-1 - upto(5)), now + upto(2), true);  // late
  if (kind == 6)
    return announce_intent(keys, now + upto(3), now + (3 + upto(3)), false);  // not used
  if (kind == 7 && storm_.max_clocks_ahead > 0) {
    const int32_t ahead = upto(static_cast<uint64_t>(storm_.max_clocks_ahead));
    return announce_intent(keys, now + ahead, now + (ahead + 1), true);
  }
  if (kind == 8) return announce_intent(keys, now + 1, now + upto(2), false);  // empty
  if (kind == 9 && storm_.endless_intents) return announce_intent(keys, now, kClockNever, true);
  announce_intent(keys, now, now + (2 + upto(6)), true);  // over several clocks, overlapping others
}

void Worker::announce_intent(std::vector<Key> keys, Clock first, Clock last, bool will_use) {
  ++ledger_.intents;
  client_.intend(kTable, keys, first, last);
  if (last != kClockNever) last_intent_end_ = std::max(last_intent_end_, last);
  if (will_use) pending_intents_.push_back({client_->clock(), first, last, std::move(keys)});
}

void Worker::announce_samples() {
  const auto count = 1 + static_cast<uint32_t>(random_.below(6));
  const Clock first = client_->clock() + static_cast<int32_t>(random_.below(3));
  const Clock last = first + (1 + static_cast<int32_t>(random_.below(2)));
  pending_samples_.push_back({client_->prepare_sample(0, count, first, last), first, count});
  last_intent_end_ = std::max(last_intent_end_, last);
}

// Uses a random part of the samples that are due, not necessarily in the order of announcement.
void Worker::use_samples() {
  for (PendingSamples& pending : pending_samples_) {
    if (pending.first > client_->clock() || random_.chance(0.7)) continue;
    std::vector<Key> keys(1 + random_.below(pending.remaining));
    client_->sample(pending.samples, keys);
    pending.remaining -= static_cast<uint32_t>(keys.size());
    random_.chance(0.5) || subtracting_ ? pull(keys) : push(keys, 1);
  }
  std::erase_if(pending_samples_,
                [](const PendingSamples& pending) { return pending.remaining == 0; });
}

// Must be called before the row is changed, because other workers may see the change at once.
void Worker::record_addition(Key key, float amount) {
  own_[key.value] += amount;
  if (ledger_.added.empty()) return;
  float* added = ledger_.added.data() + size_t{key.value} * storm_.cells();
  added[kSharedCell] += amount;
  added[cell_] += amount;
}

void Worker::push(const std::vector<Key>& keys, float amount) {
  std::vector<float> deltas(keys.size() * storm_.cells());
  for (size_t i = 0; i < keys.size(); ++i) {
    record_addition(keys[i], amount);
    deltas[i * storm_.cells() + kSharedCell] = deltas[i * storm_.cells() + cell_] = amount;
  }
  client_.push(kTable, keys, deltas);
}

void Worker::increment(Key key, float* row) {
  record_addition(key, 1);
  const float one = 1;
  LatchGuard guard(client_->latches(kTable), row);
  vec().add(row + kSharedCell, &one, 1);
  vec().add(row + cell_, &one, 1);
}

void Worker::increment_in_place() {
  auto keys = draw(1 + static_cast<uint32_t>(random_.below(storm_.keys_per_call)));
  std::vector<float*> rows(keys.size());
  if (keys.size() == 1) {
    rows[0] = client_.row(kTable, keys[0]);
  } else {
    client_.rows(kTable, keys, Access::write, rows);
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    check(keys[i], rows[i]);
    if (storm_.late_writes && random_.chance(0.3)) {
      deferred_writes_.push_back({keys[i], rows[i]});
    } else {
      increment(keys[i], rows[i]);
    }
  }
}

void Worker::read_in_place(const std::vector<Key>& keys) {
  std::vector<float*> rows(keys.size());
  client_.rows(kTable, keys, Access::read, rows);
  for (size_t i = 0; i < keys.size(); ++i) check(keys[i], rows[i]);
}

void Worker::pull(const std::vector<Key>& keys) {
  std::vector<float> values(keys.size() * storm_.cells());
  client_.pull(kTable, keys, values);
  for (size_t i = 0; i < keys.size(); ++i) check(keys[i], values.data() + i * storm_.cells());
}

// Accepts values from any time between the prefetch and the end of the pull.
void Worker::prefetch_and_pull(const std::vector<Key>& keys) {
  std::vector<float> values(keys.size() * storm_.cells());
  std::vector<float> seen, own;
  for (const Key key : keys) {
    const auto row = seen_.begin() + key.value * storm_.cells();
    seen.insert(seen.end(), row, row + storm_.cells());
    own.push_back(own_[key.value]);
  }
  client_.prefetch(kTable, keys);
  pause();
  if (!subtracting_ && random_.chance(0.5)) push(draw(2), 1);
  if (random_.chance(0.3)) intend();
  client_.pull(kTable, keys, values);
  for (size_t i = 0; i < keys.size(); ++i) {
    const size_t at = i * storm_.cells();
    check(keys[i], values.data() + at, seen.data() + at, own[i], own_[keys[i].value]);
  }
}

void Worker::check(Key key, const float* from, const float* at_least, float own_low,
                   float own_high) {
  ++ledger_.reads;
  std::vector<float> row(storm_.cells());
  vec().copy(row.data(), from, row.size());
  const float* initial = initial_row(key);
  const auto fail = [&](uint32_t cell, const std::string& why) {
    violation("reads " + std::to_string(row[cell] - initial[cell]) + " in cell " +
              std::to_string(cell) + " of row " + std::to_string(key.value) + ", " + why);
  };
  if (row[0] != initial[0]) fail(0, "which nobody ever changes");
  const float own = row[cell_] - initial[cell_];
  if (own < own_low || own > own_high) {
    fail(cell_, "its own, to which it has added " + std::to_string(own_high));
  }
  if (subtracting_) return;
  float* seen = seen_.data() + size_t{key.value} * storm_.cells();
  for (uint32_t c = kSharedCell; c < storm_.cells(); ++c) {
    if (row[c] < at_least[c]) {
      fail(c, "and has seen " + std::to_string(at_least[c] - initial[c]) + " there before");
    }
    seen[c] = std::max(seen[c], row[c]);
    if (ledger_.added.empty()) continue;
    const float added = ledger_.added[size_t{key.value} * storm_.cells() + c];
    if (row[c] > initial[c] + added) fail(c, "where only " + std::to_string(added) + " were added");
  }
}

}  // namespace

TableSetup Storm::make_setup() const {
  TableOptions under_test = table;
  under_test.spec = {.name = "storm", .rows = rows, .row_length = cells()};
  under_test.spec.init = {.kind = Initialiser::Kind::uniform,
                          .a = kIntegersFrom + 1'000'000,
                          .b = kIntegersFrom + 2'000'000,
                          .seed = seed};
  variation.apply(under_test);
  TableOptions totals;
  totals.spec = {.name = "told", .rows = workers(), .row_length = rows};
  totals.staleness = table.staleness;
  if (sampling.empty()) return variation.setup({under_test, totals});
  SamplerSpec spec{.name = "draws", .table = kTable, .first = Key{0}, .count = rows};
  return variation.setup({under_test, totals}, Sampling({spec}, parse_sampling(sampling), seed));
}

void work(WorkerPort& port, TableSet& tables, const Storm& storm, Ledger& ledger) {
  Worker(port, tables, storm, ledger).run();
}

}  // namespace hemiola::storm
