// Tests what the tables of a node share: the event loop's time, the log of pushes, and the cache.
#include <gtest/gtest.h>

#include "hemiola/table/client.h"
#include "hemiola/table/node_table.h"
#include "tests/tables/sweep.h"

namespace hemiola::oracle {
namespace {

SimulatedJob job_with_tables(uint32_t count, uint32_t row_length, const std::string& scheme) {
  SimulatedJob job{.nodes = 2};
  for (uint32_t t = 0; t < count; ++t) {
    job.setup.tables.push_back(
        {.spec = {std::to_string(t), 0, row_length}, .staleness = parse_staleness(scheme)});
  }
  return job;
}

std::vector<Key> consecutive_keys(uint64_t first, uint64_t count) {
  std::vector<Key> keys;
  while (keys.size() < count) keys.push_back(Key{first++});
  return keys;
}

double polls_per_table(uint32_t count, uint32_t copies) {
  SimulatedJob job = job_with_tables(count, 1, "ssp(2)");
  job.setup.copies = copies;
  job.work = [&](WorkerPort& port, TableSet& tables) {
    Client client(tables, port);
    std::vector<float> values(8);
    for (uint64_t step = 0; step < 10; ++step) {
      const std::vector<Key> keys = consecutive_keys(8 * step, 8);
      for (TableId table{0}; table.value < count; ++table.value) {
        client.prefetch(table, keys);
        client.pull(table, keys, values);
        client.push(table, keys, values);
      }
      client.tick();
      client.request_safe_point(true);
    }
    client.barrier();
  };
  uint64_t polls = 0;
  job.sample = [&](const TableSet&, const TableStateMachine& machine) { polls = machine.polls(); };
  EXPECT_EQ(simulate(job, {}).violation, "");
  return static_cast<double>(polls) / count;
}

TEST(ManyTables, The_work_for_a_table_does_not_grow_with_the_number_of_tables) {
  for (const uint32_t copies : {1, 2})
    EXPECT_LT(polls_per_table(64, copies), 1.3 * polls_per_table(4, copies));
}

// No table alone has enough unacknowledged pushes to be worth a message, but together they have.
TEST(ManyTables, The_logs_of_pushes_have_one_limit_at_which_no_worker_gets_stuck) {
  constexpr uint32_t kTables = 700, kLength = 14'000;
  SimulatedJob job = job_with_tables(kTables, kLength, "async");
  for (TableOptions& table : job.setup.tables) table.spec.rows = 2;
  job.work = [&](WorkerPort& port, TableSet& tables) {
    Client client(tables, port);
    const std::vector<float> ones(2 * kLength, 1);
    for (TableId table{0}; port.worker().value == 0 && table.value < kTables; ++table.value)
      client.push(table, consecutive_keys(0, 2), ones);
    client.barrier();
  };
  size_t peak = 0;
  job.sample = [&](const TableSet&, const TableStateMachine& machine) {
    peak = std::max(peak, machine.bookkeeping().log_bytes);
  };
  EXPECT_EQ(simulate(job, {}).violation, "");
  EXPECT_GT(peak, size_t{20} << 20);
  EXPECT_LT(peak, size_t{25} << 20);
}

// Each phase cycles through rows of one table that need about half of the cache, which is four
// times an even share.
TEST(ManyTables, The_cache_goes_to_the_table_in_use_and_no_update_is_lost_on_the_way) {
  constexpr uint32_t kTables = 8, kRows = 1000, kKeys = 50, kRounds = 12;
  const size_t row_bytes = table::RowCache::bytes_per_row(1, true);
  for (const char* placement : {"static", "relocate", "replicate"}) {
    SCOPED_TRACE(placement);
    SimulatedJob job = job_with_tables(kTables, 1, "essp(2)");
    job.setup.cache_bytes = kRows * row_bytes;
    for (TableOptions& table : job.setup.tables) table.placement = parse_placement(placement);
    job.work = [&](WorkerPort& port, TableSet& tables) {
      Client client(tables, port);
      const std::vector<Key> all = consecutive_keys(port.worker().value * kRows, kRows);
      for (TableId table{0}; table.value < kTables; ++table.value) {
        for (uint32_t first = 0; first < kRounds * kRows; first += kKeys) {
          const auto keys = std::span(all).subspan(first % kRows, kKeys);
          std::vector<float*> rows(kKeys);
          client.prefetch(table, keys);
          client.rows(table, keys, Access::write, rows);
          for (float* row : rows) *row += 1;
          client.tick();
        }
        for (const Key key : all) ASSERT_NE(tables.holding(table, key), TableSet::Holding::none);
      }
      client.barrier();
      std::vector<float> values(kRows);
      for (TableId table{0}; table.value < kTables; ++table.value) {
        for (uint32_t i = 0; i < kRows; i += kKeys)
          client.pull(table, std::span(all).subspan(i, kKeys), std::span(values).subspan(i, kKeys));
        EXPECT_EQ(values, std::vector<float>(kRows, kRounds));
      }
    };
    job.sample = [&](const TableSet& tables, const TableStateMachine&) {
      size_t capacity = 0, slots = 0;
      for (TableId table{0}; table.value < kTables; ++table.value) {
        capacity += tables[table].caches[0]->capacity();
        slots += tables[table].caches[0]->slots();
      }
      ASSERT_LE(capacity, kRows);
      ASSERT_LE(slots, kRows + kTables * kKeys);
    };
    EXPECT_EQ(simulate(job, {}).violation, "");
  }
}

TEST(ManyTables, A_store_knows_its_size_without_visiting_its_partitions) {
  const TableSpec spec{"sparse", 0, 3};
  table::RowStore store(spec, 1);
  for (uint32_t number = 0; number < 4; ++number) {
    table::Partition& partition = store.reset(number);
    if (number > 0) store.own(number, true);
    for (const Key key : consecutive_keys(0, 100)) partition.append(key);
  }
  store.disown(1);
  store.drop(2);
  store.remove_rows(3, std::vector<uint32_t>{1, 2});
  EXPECT_EQ(store.owned_bytes(), store.partition(3)->bytes());
  EXPECT_EQ(store.backup_bytes(), store.partition(0)->bytes() + store.partition(1)->bytes());
}

TEST(ManyTables, A_cache_that_releases_memory_keeps_the_copies_that_are_still_in_it) {
  constexpr uint32_t kRows = 20'000, kKept = 15'000;
  table::RowCache cache(64, false, kRows, 1);
  for (const Key key : consecutive_keys(0, kRows))
    cache.value(cache.find_or_insert(key, {}))[0] = 1;
  for (uint32_t slot = 0; slot < kRows; ++slot) {
    if (slot != kKept) cache.erase(slot);
  }
  cache.set_capacity(10);
  cache.release_memory();
  EXPECT_EQ(cache.slots(), kKept + 1);
  EXPECT_EQ(cache.value(cache.find(Key{kKept}))[0], 1);
  uint32_t released = 0;
  for (uint32_t slot = 0; slot < kRows; ++slot) {
    ASSERT_EQ(cache.entry(slot).state == table::CacheEntry::State::free, slot != kKept);
    released += cache.value(slot)[0] == 0;
  }
  EXPECT_GT(released, kRows / 2);
  EXPECT_LT(cache.find_or_insert(Key{0}, {}), 10U);
}

}  // namespace
}  // namespace hemiola::oracle
