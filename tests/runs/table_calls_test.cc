// Look-ups, and calls for several tables at once, through the public API and in the simulator.
#include <gtest/gtest.h>

#include <cmath>
#include <fstream>

#include "tests/runs/table_configs.h"

namespace hemiola {
namespace {

using runtime::silent;
using test::column_of;
using test::for_each_table_config;
using test::scattered_keys;

constexpr size_t kKeys = 24;

// The number of rows after all workers have read unknown keys in each of many steps.
uint64_t rows_after_reading(const Config& config, Pulled (Table::*read)(const Keys&) const) {
  uint64_t rows = 0;
  simulate(config, [&](hemiola::Run& run) {
    const Table table = run.table("t", {.init = constant(5)});
    for (int step = 0; step < 100; ++step) {
      EXPECT_EQ(column_of((table.*read)(scattered_keys(0, kKeys))), std::vector<float>(kKeys, 5));
      run.step();
    }
    rows = run.count_rows(table);
  });
  return rows;
}

// The rows are so long that the pull is split into several parts. Half of the keys have never been
// pushed to.
TEST(PullInto, Returns_the_same_rows_as_pull_for_local_and_remote_keys) {
  for (const Config& config : {silent({.nodes = 1}), silent({.nodes = 2, .scheme = "bsp"}),
                               silent({.nodes = 2, .scheme = "allreduce"})}) {
    simulate(config, [&](hemiola::Run& run) {
      constexpr size_t kDim = 1 << 15, kRows = 40;
      const Table table = run.table(
          "t", {.rows = config.scheme == "allreduce" ? kRows : 0, .dim = kDim, .init = normal(1)});
      std::vector<size_t> keys;
      for (size_t i = 0; i < kRows; ++i) keys.insert(keys.end(), {i, i / 3});
      for (size_t key = 0; key < kRows; key += 2) table.push({key}, std::vector<float>(kDim, 1));
      run.step();
      run.count_rows(table);  // waits for all pushes
      std::vector<float> rows(keys.size() * kDim);
      table.pull_into(keys, rows);
      for (size_t i = 0; i < keys.size(); ++i) {
        EXPECT_TRUE(
            std::ranges::equal(std::span(rows).subspan(i * kDim, kDim), table.pull({keys[i]})[0]));
      }
      EXPECT_THROW(table.pull_into({0}, rows), Error);
    });
  }
}

TEST(Lookup, Creates_no_row) {
  for_each_table_config(
      [](const Config& config) { EXPECT_EQ(rows_after_reading(config, &Table::lookup), 0U); });
  EXPECT_EQ(rows_after_reading(silent({.nodes = 3, .scheme = "essp(2)"}), &Table::pull), kKeys)
      << "the control: subscriptions do create rows";
}

// Each worker counts its steps in a column of its own, so a read shows whose steps it contains.
// Look-ups alternate with pulls and prefetches, whose subscriptions and leases they must respect.
TEST(Lookup, Is_as_fresh_as_a_pull_and_contains_the_readers_pushes_in_each_of_several_tables) {
  for_each_table_config([](const Config& config) {
    constexpr int kSteps = 20;
    const int bound = config.scheme == "bsp" ? 0 : config.scheme.ends_with("(2)") ? 2 : kSteps;
    simulate(config, [&](hemiola::Run& run) {
      const auto workers = static_cast<size_t>(run.workers()), own = static_cast<size_t>(run.id());
      const Table a = run.table("a", {.dim = workers}), b = run.table("b", {.dim = workers});
      const std::vector<int64_t> keys = scattered_keys(0, kKeys);
      std::vector<float> ones(kKeys * workers);
      for (size_t i = 0; i < kKeys; ++i) ones[i * workers + own] = 1;
      const auto expect_steps = [&](const std::vector<Pulled>& tables, int own_steps,
                                    int min_steps) {
        for (const Pulled& rows : tables) {
          for (size_t i = 0; i < kKeys; ++i) {
            EXPECT_EQ(rows[i][own], own_steps);
            EXPECT_GE(std::ranges::min(rows[i]), min_steps);
          }
        }
      };
      Random random(own);
      for (int step = 0; step < kSteps; ++step) {
        if (random.chance(0.2)) run.prefetch({{a, keys}, {b, keys}}, 1 + step % 2);
        if (random.chance(0.2)) expect_steps(run.pull({{a, keys}, {b, keys}}), step, step - bound);
        expect_steps(run.lookup({{a, keys}, {b, keys}}), step, step - bound);
        run.push({{a, keys, ones}, {b, keys, ones}});
        expect_steps({a.lookup(keys)}, step + 1, step - bound);
        run.step();
      }
      run.barrier();
      expect_steps(run.lookup({{a, keys}, {b, keys}}), kSteps, kSteps);
    });
  });
}

TEST(Lookup, Sees_later_pushes_of_others_without_a_staleness_bound) {
  simulate(silent({.nodes = 2, .scheme = "async"}), [](hemiola::Run& run) {
    const Table table = run.table("t", {});
    const std::vector<int64_t> keys = scattered_keys(0, kKeys);
    float seen = 0;
    for (int step = 0; step < 50; ++step) {
      if (run.id() == 0 && step == 10) table.push(keys, std::vector<float>(kKeys, 1));
      seen = std::ranges::min(column_of(table.lookup(keys)));
      run.step();
    }
    EXPECT_EQ(seen, 1);
  });
}

// Returns the number of messages of a job in which each step prefetches, pulls and pushes rows of
// `table_count` tables.
double count_messages(Config config, size_t table_count, bool in_one_call) {
  const test::TempFolder folder;
  config = runtime::in_folder(folder, config);
  config.simulation.checkpoints = config.saves_model = false;
  simulate(config, [&](hemiola::Run& run) {
    std::vector<Table> tables;
    for (size_t t = 0; t < table_count; ++t)
      tables.push_back(run.table(std::to_string(t), {.optimizer = sgd(1)}));
    const std::vector<float> gradients(kKeys, 1);
    const auto keys_at = [&](uint64_t step, uint64_t part) {
      return scattered_keys(((step * 8 + run.id()) * 2 + part) * kKeys, kKeys);
    };
    for (uint64_t step = 0; step < 50; ++step) {
      for (size_t first = 0; first < table_count; first += in_one_call ? table_count : 1) {
        std::vector<TableKeys> prefetched, not_prefetched;
        std::vector<TableUpdates> updates;
        for (const Table& table : std::span(tables).subspan(first, in_one_call ? table_count : 1)) {
          prefetched.push_back({table, keys_at(step + 1, 0)});
          not_prefetched.push_back({table, keys_at(step, 1)});
          updates.push_back({table, keys_at(step, 0), gradients});
        }
        run.prefetch(prefetched);
        run.pull(not_prefetched);
        run.push(updates);
      }
      run.step();
    }
  });
  std::ifstream summary(folder.path("run") + "/summary.json");
  const std::string text{std::istreambuf_iterator<char>(summary), {}}, field = "\"messages\":";
  return std::stod(text.substr(text.find(field) + field.size()));
}

TEST(SeveralTables, The_messages_of_a_step_do_not_grow_with_the_number_of_tables) {
  for (const char* scheme : {"bsp", "ssp(3)", "essp(3)", "async"}) {
    SCOPED_TRACE(scheme);
    const Config config{.nodes = 3, .scheme = scheme};
    const double with_one_table = count_messages(config, 1, true);
    EXPECT_LT(count_messages(config, 8, true), 1.1 * with_one_table);
    EXPECT_GT(count_messages(config, 8, false), 3 * with_one_table)
        << "the control: one call per table";
  }
}

TEST(SeveralTables, Calls_work_under_allreduce_rotate_and_strict_bsp_and_with_exactly_once_tables) {
  for (const std::string scheme : {"allreduce", "rotate", "bsp strict", "ssp(1)"}) {
    SCOPED_TRACE(scheme);
    simulate(silent({.nodes = 2, .scheme = scheme}), [&](hemiola::Run& run) {
      const uint32_t partitions = scheme == "rotate" ? 2 : 0;
      const Table a = run.table("a", {.rows = 4, .partitions = partitions});
      const Table b =
          run.table("b", {.rows = 4, .partitions = partitions, .exactly_once = scheme == "ssp(1)"});
      run.once([&] {
        run.prefetch({{a, {1}}, {b, {2}}});
        run.push({{a, {1, 1}, std::array{1.0F, 2.0F}}, {b, {2}, std::array{7.0F}}});
        const std::vector<Pulled> rows = run.lookup({{b, {2, 0, 2}}, {a, {3, 1}}});
        EXPECT_EQ(column_of(rows[0]), std::vector<float>({7, 0, 7}));
        EXPECT_EQ(column_of(rows[1]), std::vector<float>({0, 3}));
      });
    });
  }
}

TEST(SeveralTables, A_pull_that_is_too_long_for_one_request_is_complete) {
  simulate(silent({.nodes = 2}), [](hemiola::Run& run) {
    constexpr size_t kDim = 1 << 16;
    const Table wide = run.table("wide", {.dim = kDim, .init = normal(1)}),
                narrow = run.table("narrow", {.init = constant(2)});
    const std::vector<int64_t> keys = scattered_keys(0, 40);
    const std::vector<Pulled> rows = run.pull({{narrow, keys}, {wide, keys}});
    EXPECT_EQ(column_of(rows[0]), std::vector<float>(keys.size(), 2));
    for (size_t i = 0; i < keys.size(); ++i)
      EXPECT_TRUE(std::ranges::equal(rows[1][i], wide.pull({keys[i]})[0]));
  });
}

TEST(SeveralTables, An_invalid_push_changes_no_table) {
  simulate(silent(), [](hemiola::Run& run) {
    const Table a = run.table("a", {}), b = run.table("b", {.rows = 2, .optimizer = sgd(1)});
    const std::array one{1.0F}, infinite{INFINITY};
    EXPECT_THROW(run.push({{a, {1}, one}, {b, {1}, infinite}}), Error);
    EXPECT_THROW(run.push({{a, {1}, one}, {b, {2}, one}}), Error);
    EXPECT_THROW(run.push({{a, {1}, one}, {b, {0, 1}, one}}), Error);
    EXPECT_THROW(run.push({{a, {1}, one}, {a, {2}, one}}), Error);
    EXPECT_EQ(run.count_rows(a), 0U);
  });
}

// Only the failed node's own blocks may count twice or be lost, so a worker that survives must find
// each of its pushes exactly once in its column.
TEST(SeveralTables, A_failure_neither_loses_nor_repeats_a_push_of_another_node) {
  runtime::for_each_kill(
      {"bsp", "essp(2)", "async"}, runtime::seeds_each() / 2, 0, [](const Config& config) {
        simulate(config, [&](hemiola::Run& run) {
          const auto workers = static_cast<size_t>(run.workers()),
                     own = static_cast<size_t>(run.id());
          const Table a = run.table("a", {.dim = workers}), b = run.table("b", {.dim = workers});
          const std::vector<int64_t> keys = scattered_keys(0, kKeys);
          std::vector<float> ones(kKeys * workers);
          for (size_t i = 0; i < kKeys; ++i) ones[i * workers + own] = 1;
          float pushes = 0;
          for (const Examples block : run.blocks(1200, 10)) {
            run.push({{a, keys, ones}, {b, keys, ones}});
            ++pushes;
            for (const Pulled& rows : run.lookup({{a, keys}, {b, keys}})) {
              for (size_t i = 0; i < kKeys; ++i) EXPECT_EQ(rows[i][own], pushes);
            }
            run.step(block.size());
          }
        });
      });
}

}  // namespace
}  // namespace hemiola
