// Checks how the cost of a table grows with the job. The number of a node's messages that only
// carry clocks must not grow faster than the logarithm of the number of nodes, and a node's memory
// must not grow with the number of steps.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <iostream>

#include "tests/tables/sweep.h"

namespace hemiola::oracle {
namespace {

constexpr TableId kTable{0};

std::string alphanumeric(std::string text) {
  std::erase_if(text, [](char c) { return !std::isalnum(c); });
  return text;
}

// The messages that each node sends in a job whose steps use only rows of their own node.
std::vector<uint64_t> messages_by_node(const char* scheme, uint32_t nodes, uint32_t steps) {
  TableOptions table;
  table.spec = {.name = "rows", .rows = 1024, .row_length = 1};
  table.staleness = parse_staleness(scheme);
  SimulatedJob job;
  job.nodes = nodes;
  job.setup.tables = {table};
  job.work = [&](WorkerPort& port, TableSet& tables) {
    Client client(tables, port);
    Key own{0};
    while (tables.holding(kTable, own) != TableSet::Holding::exclusive) ++own.value;
    for (uint32_t step = 0; step < steps; ++step) {
      *client.row(kTable, own) += 1;
      port.spend(milliseconds(1));
      client.tick();
    }
    client.barrier();
  };
  const SimulatedOutcome outcome = simulate(job, {.stack_bytes = 128 << 10});
  EXPECT_EQ(outcome.violation, "");
  return outcome.messages_sent;
}

struct MessagesPerStep {
  double mean = 0;     // over all nodes
  double busiest = 0;  // of the node that sends the most
};

// The difference between a long and a short job leaves out the messages of the start and the end.
MessagesPerStep messages_per_step(const char* scheme, uint32_t nodes) {
  constexpr uint32_t kSteps = 30;
  const auto shorter = messages_by_node(scheme, nodes, 10);
  const auto longer = messages_by_node(scheme, nodes, 10 + kSteps);
  MessagesPerStep result;
  for (uint32_t n = 0; n < nodes; ++n) {
    const double sent = (static_cast<double>(longer[n]) - static_cast<double>(shorter[n])) / kSteps;
    result.mean += sent / nodes;
    result.busiest = std::max(result.busiest, sent);
  }
  std::cout << scheme << " on " << nodes << " nodes: " << result.mean
            << " messages per node and step, at most " << result.busiest << "\n";
  return result;
}

class ControlMessages : public testing::TestWithParam<const char*> {};

TEST_P(ControlMessages, Grow_at_most_as_the_logarithm_of_the_number_of_nodes) {
  const MessagesPerStep with_4 = messages_per_step(GetParam(), 4);
  const MessagesPerStep with_16 = messages_per_step(GetParam(), 16);
  const MessagesPerStep with_64 = messages_per_step(GetParam(), 64);
  // The two jobs may differ by a few acknowledgements.
  constexpr double kNoise = 0.2;
  EXPECT_LE(with_16.mean, with_4.mean * std::log2(16) / std::log2(4) + kNoise);
  EXPECT_LE(with_64.mean, with_4.mean * std::log2(64) / std::log2(4) + kNoise);
  EXPECT_LE(with_64.busiest, with_16.busiest * std::log2(64) / std::log2(16) + kNoise);
}

INSTANTIATE_TEST_SUITE_P(Schemes, ControlMessages, testing::Values("bsp", "ssp(3)", "async"),
                         [](const auto& scheme) { return alphanumeric(scheme.param); });

struct BusyJob {
  double bytes = 0;
  Duration time;
};

// In each step of 20 ms, the first of three nodes changes all of a table's rows of 1 kB.
BusyJob run_busy_job(uint32_t copies, uint32_t rows, bool waits_for_backups) {
  TableOptions table;
  table.spec = {.name = "rows", .rows = rows, .row_length = 256};
  table.staleness = parse_staleness("async");
  SimulatedJob job;
  job.nodes = 3;
  job.setup = {.tables = {table}, .copies = copies};
  job.work = [&](WorkerPort& port, TableSet& tables) {
    Client client(tables, port);
    std::vector<Key> keys;
    for (Key key{0}; key.value < rows; ++key.value) keys.push_back(key);
    const std::vector<float> ones(keys.size() * table.spec.row_length, 1);
    for (int step = 0; step < 30 && port.worker() == WorkerId{0}; ++step) {
      port.spend(milliseconds(20));
      client.push(kTable, keys, ones);
      client.tick();
      client.request_safe_point(waits_for_backups);
    }
    client.barrier();
  };
  sim::WorldOptions world;
  world.network.nic_bytes_per_second = 1e10;
  world.hashes_messages = false;
  const SimulatedOutcome outcome = simulate(job, world);
  EXPECT_EQ(outcome.violation, "");
  return {static_cast<double>(outcome.bytes_sent), outcome.world.end - Instant{}};
}

TEST(Backups, Hot_rows_are_sent_in_every_step_only_if_a_worker_waits_for_that) {
  const BusyJob without = run_busy_job(1, 2048, false);
  const BusyJob lazy = run_busy_job(2, 2048, false), awaited = run_busy_job(2, 2048, true);
  EXPECT_LT(lazy.bytes - without.bytes, (awaited.bytes - without.bytes) / 3);
  EXPECT_LT(awaited.time.seconds(), 1.5 * without.time.seconds());
}

TEST(Backups, Are_renewed_before_a_full_log_holds_up_a_worker) {
  EXPECT_LT(run_busy_job(2, 8192, false).time.seconds(),
            1.1 * run_busy_job(1, 8192, false).time.seconds());
}

struct Case {
  const char* placement;
  const char* scheme;
};

constexpr uint32_t kRowLength = 32;
constexpr uint32_t kKeysPerStep = 32;
constexpr uint32_t kStepsAhead = 2;
constexpr size_t kCacheBytes = 128 << 10;

// A quarter of a step's keys are among a few hot ones, and the others are never used again.
std::vector<Key> keys_of_step(WorkerId worker, uint32_t step) {
  Random random(mix(worker.value, step));
  std::vector<Key> keys;
  for (uint32_t i = 0; i < kKeysPerStep; ++i) {
    keys.push_back(Key{i % 4 == 0 ? random.below(20) : random()});
  }
  return keys;
}

struct Peak {
  uint64_t cache_bytes = 0;
  uint64_t cached_rows = 0;  // counted at the end with TableSet::holding()
  TableStateMachine::Bookkeeping bookkeeping;
};

Peak measure_peak(const Case& c, uint32_t steps) {
  TableOptions table;
  table.spec = {.name = "rows", .rows = 0, .row_length = kRowLength};
  table.placement = parse_placement(c.placement);
  table.staleness = parse_staleness(c.scheme);
  table.sync_interval = milliseconds(2);
  SimulatedJob job;
  job.nodes = 3;
  job.setup = {.tables = {table}, .copies = 2, .cache_bytes = kCacheBytes};
  Peak peak;
  job.work = [&](WorkerPort& port, TableSet& tables) {
    Client client(tables, port);
    std::vector<float> values(kKeysPerStep * kRowLength), ones(values.size(), 1);
    for (uint32_t step = 0; step < steps; ++step) {
      const Clock use_clock = client.clock() + kStepsAhead;
      client.intend(kTable, keys_of_step(port.worker(), step + kStepsAhead), use_clock,
                    use_clock + 1);
      const std::vector<Key> keys = keys_of_step(port.worker(), step);
      client.pull(kTable, keys, values);
      port.spend(microseconds(500));
      client.push(kTable, keys, ones);
      client.tick();
    }
    uint64_t cached = 0;
    for (uint32_t step = 0; step < steps; ++step) {
      for (const Key key : keys_of_step(port.worker(), step)) {
        cached += key.value >= 20 && tables.holding(kTable, key) == TableSet::Holding::copy;
      }
    }
    peak.cached_rows = std::max(peak.cached_rows, cached);
    client.barrier();
  };
  job.sample = [&](const TableSet& tables, const TableStateMachine& machine) {
    peak.cache_bytes = std::max(peak.cache_bytes, tables.memory().cache_bytes);
    const TableStateMachine::Bookkeeping now = machine.bookkeeping();
    TableStateMachine::Bookkeeping& most = peak.bookkeeping;
    most.log_bytes = std::max(most.log_bytes, now.log_bytes);
    most.directory_entries = std::max(most.directory_entries, now.directory_entries);
  };
  EXPECT_EQ(simulate(job, {}).violation, "");
  return peak;
}

// Two nodes with a table that bypasses the cache. Only the first one runs `work`.
SimulatedOutcome run_uncached(const std::function<void(Client&, WorkerPort&)>& work) {
  TableOptions table;
  table.spec = {.name = "rows", .rows = 0, .row_length = kRowLength};
  table.spec.optimizer = sgd(1);
  table.staleness = parse_staleness("ssp(3)");
  SimulatedJob job;
  job.nodes = 2;
  job.setup = {.tables = {table}, .cache_bytes = kCacheBytes};
  job.work = [&](WorkerPort& port, TableSet& tables) {
    Client client(tables, port);
    if (port.worker().value == 0) work(client, port);
    client.barrier();
  };
  const SimulatedOutcome outcome = simulate(job, {});
  EXPECT_EQ(outcome.violation, "");
  return outcome;
}

TEST(UncachedRows, Stay_near_the_budget_of_the_cache_if_the_program_never_ends_its_step) {
  run_uncached([](Client& client, WorkerPort& port) {
    std::vector<float> values(kKeysPerStep * kRowLength);
    for (uint32_t i = 0; i < 300; ++i) {
      client.intend(kTable, keys_of_step(port.worker(), i + 1), Clock{1}, Clock{2});
      client.pull(kTable, keys_of_step(port.worker(), i), values);
      ASSERT_LE(client.tables().memory().cache_bytes,
                kCacheBytes * 5 / 4 + 2 * values.size() * sizeof(float));
    }
  });
}

TEST(UncachedRows, Announcing_more_than_fits_does_not_fetch_rows_twice) {
  for (const uint32_t count : {300, 500, 750, 2000}) {  // the budget is about 1,250 keys
    const auto bytes = [&](bool announces) {
      const auto work = [&](Client& client, WorkerPort&) {
        std::vector<float> values(count * kRowLength);
        std::vector<Key> all(12 * count);
        for (size_t i = 0; i < all.size(); ++i) all[i] = Key{i};
        const auto keys = [&](int32_t step) { return std::span(all).subspan(step * count, count); };
        for (int32_t step = 0; step < 12; ++step) {
          if (announces && step < 10)
            client.intend(kTable, keys(step + 2), Clock{step + 2}, Clock{step + 3});
          client.pull(kTable, keys(step), values);
          client.tick();
        }
      };
      return static_cast<double>(run_uncached(work).bytes_sent);
    };
    EXPECT_LE(bytes(true), 1.02 * bytes(false)) << count;
  }
}

TEST(UncachedRows, Announced_rows_are_ready_in_whatever_pieces_they_are_pulled) {
  run_uncached([](Client& client, WorkerPort& port) {
    const std::vector<Key> keys = keys_of_step(port.worker(), 0);
    client.intend(kTable, keys, Clock{0}, Clock{2});
    port.spend(milliseconds(10));
    client.tick();
    std::vector<float> row(kRowLength);
    for (const Key key : keys) {
      client.pull(kTable, {&key, 1}, row);
      client.push(kTable, {&key, 1}, row);
    }
    EXPECT_GT(client.stats()[0].remote_rows, 0U);
    EXPECT_EQ(client.stats()[0].missed_rows, 0U);
  });
}

TEST(UncachedRows, A_push_to_the_keys_of_a_pull_does_not_send_them_again) {
  uint64_t pushed = 0;
  const auto bytes = [&](bool reorders) {
    const auto work = [&](Client& client, WorkerPort& port) {
      std::vector<Key> keys = keys_of_step(port.worker(), 0);
      std::vector<float> values(keys.size() * kRowLength);
      client.pull(kTable, keys, values);
      if (reorders) std::ranges::reverse(keys);
      client.push(kTable, keys, values);
      pushed = client.stats()[0].pushed_rows;
    };
    return run_uncached(work).bytes_sent;
  };
  const uint64_t saved = bytes(true) - bytes(false);
  EXPECT_GT(pushed, 1U);
  EXPECT_EQ(saved, pushed * sizeof(Key));
}

class BoundedMemory : public testing::TestWithParam<Case> {};

// Even in the short job, each node uses more rows of other nodes than its cache can hold.
TEST_P(BoundedMemory, The_cache_stays_within_budget_and_the_bookkeeping_does_not_grow_with_time) {
  const Peak shorter = measure_peak(GetParam(), 80);
  const Peak longer = measure_peak(GetParam(), 320);
  constexpr size_t kRowBytes = kRowLength * sizeof(float);
  // The rows of the current step may exceed the budget, each with its unsent changes and its entry.
  constexpr size_t kInUse = kKeysPerStep * 3 * kRowBytes;
  EXPECT_GT(longer.cache_bytes, 0u);
  EXPECT_LE(longer.cache_bytes, kCacheBytes + kInUse);
  EXPECT_LE(longer.cached_rows, kCacheBytes / kRowBytes + kKeysPerStep);
  EXPECT_LE(longer.bookkeeping.log_bytes, 2 * shorter.bookkeeping.log_bytes);
  EXPECT_LE(longer.bookkeeping.directory_entries, 2 * shorter.bookkeeping.directory_entries);
}

INSTANTIATE_TEST_SUITE_P(Placements, BoundedMemory,
                         testing::Values(Case{"static", "ssp(2)"}, Case{"static", "essp(2)"},
                                         Case{"relocate", "async"}, Case{"replicate", "ssp(2)"},
                                         Case{"nups", "async"}, Case{"intent", "async"}),
                         [](const auto& c) {
                           return alphanumeric(c.param.placement) + "_" +
                                  alphanumeric(c.param.scheme);
                         });

}  // namespace
}  // namespace hemiola::oracle
