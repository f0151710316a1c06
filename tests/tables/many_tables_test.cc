// Tests what the tables of a node share: the event loop's time, the log of pushes, and the cache.
#include <gtest/gtest.h>

#include "hemiola/table/client.h"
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

}  // namespace
}  // namespace hemiola::oracle
