#include "tests/tables/visibility_oracle.h"

#include <algorithm>
#include <bit>

#include "hemiola/unstable/kernels/vec.h"
#include "tests/tables/numbered_rows.h"

namespace hemiola::oracle {

std::vector<Key> Plan::pushed(uint32_t table, WorkerId worker, uint32_t clock) const {
  std::vector<Key> keys;
  Random random(mix(mix(seed, table), worker.value, clock));
  const uint64_t count = random.below(pushes + 1);
  for (uint64_t i = 0; i < count; ++i) {
    keys.push_back(Key{random.below(rows)});
  }
  return keys;
}

TableSetup Plan::make_setup() const {
  std::vector<TableOptions> options = tables;
  for (uint32_t t = 0; t < options.size(); ++t) {
    options[t].spec = {.name = "table" + std::to_string(t), .rows = rows, .row_length = cells()};
    variation.apply(options[t]);
  }
  return variation.setup(std::move(options));
}

Expected::Expected(const Plan& plan)
    : rows_(plan.rows),
      cells_(plan.cells()),
      counts_(plan.tables.size() * plan.rows * plan.cells()) {
  for (uint32_t t = 0; t < plan.tables.size(); ++t) {
    for (uint32_t w = 0; w < plan.workers(); ++w) {
      for (uint32_t c = 0; c < plan.clocks(); ++c) {
        for (const Key key : plan.pushed(t, WorkerId{w}, c)) {
          counts_[(t * rows_ + key.value) * cells_ + plan.cell(WorkerId{w}, c)] += 1;
        }
      }
    }
  }
}

namespace {

class Worker {
 public:
  Worker(WorkerPort& port, TableSet& tables, const Plan& plan, const Expected& expected,
         Ledger& ledger)
      : port_(port),
        tables_(tables),
        plan_(plan),
        expected_(expected),
        ledger_(ledger),
        client_(tables, port),
        random_(mix(plan.seed, 77, port.worker().value)),
        own_(plan.tables.size(), std::vector<float>(plan.rows)),
        intended_reads_(plan.tables.size()) {}

  void run() {
    for (phase_ = 0; phase_ < plan_.phases; ++phase_) {
      phase_start_clock_ = client_->clock();
      for (uint32_t tick = 0; tick <= plan_.ticks; ++tick) {
        if (tick > 0) {
          finish_clock();
          client_->tick();
        }
        start_clock();
        one_clock();
      }
      finish_clock();
      client_->barrier();
      at_barrier_ = true;
      for (uint32_t t = 0; t < tables_.size(); ++t) read_all(t);
      client_->barrier();  // no worker may change a row until all have checked it
      at_barrier_ = false;
    }
    for (const TableStats& stats : client_->stats()) {
      ledger_.staleness_count += stats.staleness.count();
      ledger_.staleness_sum += static_cast<uint64_t>(
          stats.staleness.mean() * static_cast<double>(stats.staleness.count()) + 0.5);
    }
  }

 private:
  uint32_t plan_clock() const {
    return phase_ * plan_.clocks_in_phase() +
           static_cast<uint32_t>(client_->clock().value - phase_start_clock_.value);
  }
  WorkerId self() const { return port_.worker(); }
  const StalenessRule& rule(uint32_t table) const { return plan_.tables[table].staleness; }

  [[noreturn]] void violation(const std::string& what) const {
    throw Violation("worker " + std::to_string(self().value) + " at clock " +
                    std::to_string(plan_clock()) + " " + what);
  }

  void pause() {
    Duration time{static_cast<int64_t>(random_.below(plan_.work.ns + 1))};
    if (plan_.stall_chance > 0 && random_.chance(plan_.stall_chance)) time = time + plan_.stall;
    plan_.sleeps ? port_.sleep(time) : port_.spend(time);
  }

  // A worker counts as being at the next clock from its call of tick().
  void finish_clock() {
    if (ledger_.clocks.empty()) return;
    ledger_.clocks[self().value] = Clock{static_cast<int32_t>(plan_clock() + 1)};
  }

  void start_clock();
  void one_clock();
  void intend(uint32_t table);
  std::vector<Key> draw();
  void add(uint32_t table, Key key);
  void read(uint32_t table);
  void read_all(uint32_t table);
  void check(uint32_t table, Key key, const float* row);
  void check_cell(uint32_t table, WorkerId writer, uint32_t clock, float seen, float final_count,
                  Key key);

  WorkerPort& port_;
  TableSet& tables_;
  const Plan& plan_;
  const Expected& expected_;
  Ledger& ledger_;
  NumberedClient client_;
  Random random_;
  std::vector<std::vector<float>> own_;  // by table and row: what this worker added in this clock
  std::vector<std::vector<Key>> intended_reads_;  // by table: the keys of the last read intent
  Clock phase_start_clock_;
  uint32_t phase_ = 0;
  bool at_barrier_ = false;
  uint64_t missing_and_extra_ = 0;
};

// Checks the first condition of SSP: no worker is further ahead of the slowest worker than the
// smallest staleness bound of the tables allows.
void Worker::start_clock() {
  for (auto& counts : own_) std::fill(counts.begin(), counts.end(), 0.0f);
  if (ledger_.clocks.empty()) return;
  int32_t bound = StalenessRule::kUnbounded;
  for (const auto& table : plan_.tables) bound = std::min(bound, table.staleness.bound);
  const Clock slowest = *std::min_element(ledger_.clocks.begin(), ledger_.clocks.end());
  const auto floor = static_cast<int32_t>(phase_ * plan_.clocks_in_phase());
  const int32_t ahead = static_cast<int32_t>(plan_clock()) - std::max(slowest.value, floor);
  if (ahead > bound) violation("is " + std::to_string(ahead) + " ahead of the slowest");
}

void Worker::one_clock() {
  struct Operation {
    uint32_t table;
    Key key;
    bool read;
  };
  std::vector<Operation> operations;
  for (uint32_t t = 0; t < tables_.size(); ++t) {
    if (plan_.intents > 0) intend(t);
    for (const Key key : plan_.pushed(t, self(), plan_clock()))
      operations.push_back({t, key, false});
    for (uint32_t r = 0; r < plan_.reads; ++r) operations.push_back({t, Key{0}, true});
  }
  shuffle(operations, random_);
  for (const Operation& operation : operations) {
    pause();
    operation.read ? read(operation.table) : add(operation.table, operation.key);
  }
}

std::vector<Key> Worker::draw() {
  std::vector<Key> keys;
  for (uint32_t i = 0; i < plan_.rows_per_read; ++i) {
    keys.push_back(Key{random_.below(plan_.rows)});
  }
  return keys;
}

// Announces intents for reads, and for the pushes of this clock and later ones. Some intents are
// late, far too early, too long, or for rows that are not used.
void Worker::intend(uint32_t table) {
  const TableId id{table};
  const Clock now = client_->clock();
  for (int32_t ahead = 0; ahead < 4; ++ahead) {
    if (!random_.chance(plan_.intents)) continue;
    const auto keys = plan_.pushed(table, self(), plan_clock() + static_cast<uint32_t>(ahead));
    client_.intend(id, keys, now + ahead,
                   now + (ahead + 1 + static_cast<int32_t>(random_.below(2))));
  }
  if (random_.chance(plan_.intents)) {
    intended_reads_[table] = draw();
    client_.intend(id, intended_reads_[table], now, now + 2);
  }
  if (!random_.chance(plan_.intents / 2)) return;
  const auto first = static_cast<int32_t>(random_.below(8)) - 4;
  const auto span = static_cast<int32_t>(random_.below(10));
  const int32_t early = random_.chance(0.2) ? 1000 : 0;
  client_.intend(id, draw(), now + (first + early), now + (first + early + span));
}

// Adds 1 to this worker's cell for the present clock, by a push or in place.
void Worker::add(uint32_t table, Key key) {
  const TableId id{table};
  const uint32_t cell = plan_.cell(self(), plan_clock());
  own_[table][key.value] += 1;
  if (random_.chance(0.5) && client_.writes_in_place(id)) {
    float* row = client_.row(id, key);
    LatchGuard guard(client_->latches(id), row);
    const float one = 1;
    vec().add(row + cell, &one, 1);
    return;
  }
  std::vector<float> delta(plan_.cells());
  delta[cell] = 1;
  if (!random_.chance(0.2)) return client_.push(id, {&key, 1}, delta);
  // Passes the same key twice in one call. The deltas add up to 1 only if each counts once.
  const std::vector<Key> twice = {key, key};
  delta.resize(2 * plan_.cells());
  delta[cell] = 0.25F;
  delta[plan_.cells() + cell] = 0.75F;
  client_.push(id, twice, delta);
}

void Worker::read(uint32_t table) {
  const TableId id{table};
  std::vector<Key> keys = draw();
  if (!intended_reads_[table].empty() && random_.chance(0.5)) keys = intended_reads_[table];
  if (random_.chance(0.2)) client_.prefetch(id, keys);
  if (random_.chance(0.4)) {
    std::vector<float*> pointers(keys.size());
    const bool reads_only = random_.chance(0.5) || !client_.writes_in_place(id);
    client_.rows(id, keys, reads_only ? Access::read : Access::write, pointers);
    for (size_t i = 0; i < keys.size(); ++i) check(table, keys[i], pointers[i]);
    return;
  }
  std::vector<float> values(keys.size() * plan_.cells());
  if (random_.chance(0.3)) {
    client_.prefetch(id, keys);
    pause();
  }
  client_.pull(id, keys, values);
  for (size_t i = 0; i < keys.size(); ++i) {
    check(table, keys[i], values.data() + i * plan_.cells());
  }
}

void Worker::read_all(uint32_t table) {
  std::vector<float> row(plan_.cells());
  for (uint32_t k = 0; k < plan_.rows; ++k) {
    const Key key{k};
    client_.pull(TableId{table}, {&key, 1}, row);
    check(table, key, row.data());
  }
}

void Worker::check(uint32_t table, Key key, const float* row) {
  ++ledger_.reads;
  std::vector<float> seen(plan_.cells());
  vec().copy(seen.data(), row, seen.size());
  missing_and_extra_ = 0;
  const uint32_t now = plan_clock(), clocks = plan_.clocks();
  const bool at_barrier = at_barrier_;
  for (WorkerId writer{0}; writer.value < plan_.workers(); ++writer.value) {
    const float* counts = &seen[plan_.cell(writer, 0)];
    const float* final_counts = expected_.row(table, key) + plan_.cell(writer, 0);
    for (uint32_t c = 0; c < clocks; ++c) {
      // Between barriers, every scheme allows a read to see all updates of an earlier clock and
      // none of a later one. Most cells are like that. They are skipped, because check_cell() is
      // slow under the thread sanitizer.
      const bool is_exact = c < now ? counts[c] == final_counts[c] : c > now && counts[c] == 0;
      if (at_barrier || !is_exact) check_cell(table, writer, c, counts[c], final_counts[c], key);
    }
  }
  if (!ledger_.hashes.empty()) {
    uint64_t& hash = ledger_.hashes[self().value];
    for (const float count : seen) hash = mix(hash, std::bit_cast<uint32_t>(count));
  }
  ledger_.max_inexact_cells = std::max(ledger_.max_inexact_cells, missing_and_extra_);
}

void Worker::check_cell(uint32_t table, WorkerId writer, uint32_t clock, float seen,
                        float final_count, Key key) {
  const auto fail = [&](const char* promise) {
    violation("reads row " + std::to_string(key.value) + " of table " + std::to_string(table) +
              " (" + rule(table).name() + "): of worker " + std::to_string(writer.value) +
              "'s clock " + std::to_string(clock) + " it sees " + std::to_string(seen) + " of " +
              std::to_string(final_count) + ", " + promise);
  };
  const StalenessRule& scheme = rule(table);
  const uint32_t phase_start = phase_ * plan_.clocks_in_phase();
  const bool own = writer == self();
  if (seen > final_count) fail("more than was ever added");
  if (at_barrier_) {
    if (clock < phase_start + plan_.clocks_in_phase() && seen != final_count) {
      fail("although all were at a barrier since");
    }
    return;
  }
  const uint32_t now = plan_clock();
  if (clock < phase_start && seen != final_count) fail("although a barrier is between");
  if (clock < phase_start) return;
  if (own) {
    const float required = clock < now ? final_count : clock == now ? own_[table][key.value] : 0;
    if (seen != required) fail("not its own updates");
    return;
  }
  if (!scheme.bounded()) return;
  const auto bound = static_cast<uint32_t>(scheme.bound);
  if (clock + bound + 1 <= now && seen != final_count) fail("older than the bound allows");
  if (scheme.strict && clock >= now && seen != 0) fail("which bsp strict must hold back");
  if (clock > now + bound && seen != 0) fail("from beyond what any worker may have reached");
  if (seen != final_count && clock < now) ++missing_and_extra_;
  if (seen != 0 && clock >= now) ++missing_and_extra_;
}

}  // namespace

void work(WorkerPort& port, TableSet& tables, const Plan& plan, const Expected& expected,
          Ledger& ledger) {
  Worker(port, tables, plan, expected, ledger).run();
}

}  // namespace hemiola::oracle
