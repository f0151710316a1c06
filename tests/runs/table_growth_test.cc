// The limits on the growth of sparse tables, through the public API and in the simulator.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "tests/runs/table_configs.h"

namespace hemiola {
namespace {

using runtime::expect_error;
using runtime::silent;
using test::column_of;
using test::for_each_table_config;
using test::scattered_keys;

std::vector<float> ones(const std::vector<int64_t>& keys) {
  return std::vector<float>(keys.size(), 1);
}

// The ids of the saved model's only table, with the first value of each.
std::map<int64_t, float> saved_rows(const test::TempFolder& folder) {
  std::map<int64_t, float> rows;
  const test::TempFolder scratch;
  Config config = runtime::in_folder(scratch);
  config.resume = folder.path("run") + "/model";
  simulate(config, [&](hemiola::Run& run) {
    const Table table = run.table("t", {});
    for (const int64_t key : run.owned_keys(table)) rows[key] = table.lookup({key})[0][0];
  });
  return rows;
}

// One worker prefetches, pulls and pushes recurring keys, and compares every read with a count of
// its own. It expects that the push with the number `expected_admission` is the first that counts.
bool reads_are_right(const Config& config, const TableShape& shape, int expected_admission) {
  bool right = true;
  simulate(config, [&](hemiola::Run& run) {
    const Table table = run.table("t", shape);
    const auto batch = [](uint64_t step) {
      Random random(step);
      std::set<int64_t> keys;
      while (keys.size() < 20)
        keys.insert(scattered_keys(random.below(1 + random.below(150)), 1)[0]);
      return std::vector(keys.begin(), keys.end());
    };
    std::map<int64_t, int> pushes;
    const auto check = [&](const std::vector<int64_t>& keys) {
      const Pulled rows = table.pull(keys);
      for (size_t i = 0; i < keys.size(); ++i) {
        const auto applied =
            static_cast<float>(std::max(0, pushes[keys[i]] - expected_admission + 1));
        right = right && rows[i][0] == (shape.optimizer.adds() ? applied : -applied);
      }
    };
    for (uint64_t step = 0; step < 25; ++step) {
      if (run.id() == 0) {
        table.prefetch(batch(step + 1));
        if (step % 3 != 0) check(batch(step));
        table.push(batch(step), ones(batch(step)));
      }
      for (const int64_t key : batch(step)) ++pushes[key];
      if (run.id() == 0) check(batch(step));
      run.step();
    }
    const auto admitted = std::ranges::count_if(
        pushes, [&](auto& of_key) { return of_key.second >= expected_admission; });
    const uint64_t rows = run.count_rows(table);
    right = right && rows == static_cast<uint64_t>(admitted);
    check(scattered_keys(0, 150));
  });
  return right;
}

TEST(Admission, A_worker_reads_exactly_its_pushes_from_the_admitting_one_on) {
  for_each_table_config([](const Config& config) {
    EXPECT_TRUE(reads_are_right(config, {.admit_after = 3}, 3));
    EXPECT_TRUE(reads_are_right(config, {.dim = 1, .optimizer = sgd(1), .admit_after = 2}, 2));
  });
  EXPECT_TRUE(reads_are_right(silent({.nodes = 3, .settings = {"sync.compress=bf16"}}),
                              {.admit_after = 3}, 3));
  EXPECT_FALSE(reads_are_right(silent({.nodes = 3}), {.admit_after = 2}, 3)) << "the control";
}

TEST(Admission, The_pushes_of_all_workers_count_and_a_repeated_key_counts_once) {
  simulate(silent({.nodes = 3, .workers = 2}), [](hemiola::Run& run) {
    const Table table = run.table("t", {.admit_after = 6});
    const std::vector<int64_t> of_all = scattered_keys(0, 50), of_five = scattered_keys(50, 50);
    table.push(of_all, ones(of_all));
    if (run.id() > 0) table.push(of_five, ones(of_five));
    if (run.id() == 0) table.push(std::vector<int64_t>(10, 7), std::vector<float>(10, 1));
    EXPECT_EQ(run.count_rows(table), of_all.size());
    EXPECT_EQ(column_of(table.pull(of_all)), ones(of_all));
  });
}

TEST(Admission, The_largest_threshold_is_exact_under_compression) {
  simulate(silent({.nodes = 2, .settings = {"sync.compress=bf16"}}), [](hemiola::Run& run) {
    const Table table = run.table("t", {.admit_after = 255});
    const std::vector<int64_t> keys = scattered_keys(0, 8);
    for (int pushes = 1; pushes <= 256 && run.id() == 0; ++pushes) {
      table.push(keys, ones(keys));
      EXPECT_EQ(std::ranges::max(column_of(table.pull(keys))), std::max(0, pushes - 254));
    }
  });
}

// Every worker pushes to keys of its own, so it knows their true counts. A resent push that counted
// again would admit a rare key, which gets one push too few.
TEST(Admission, A_failure_admits_no_key_early_and_loses_no_admitted_row) {
  runtime::for_each_kill({"ssp(2)", "async"}, runtime::seeds_each(), 0, [](const Config& config) {
    simulate(config, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.admit_after = 2});
      uint64_t next_key = static_cast<uint64_t>(run.id()) << 32;
      const std::vector<int64_t> frequent = scattered_keys(next_key, 20);
      std::vector<int64_t> all_rare;
      float pushes = 0;
      for (const Examples block : run.blocks(1200, 10)) {
        const std::vector<int64_t> rare = scattered_keys(next_key += 20, 20);
        all_rare.insert(all_rare.end(), rare.begin(), rare.end());
        table.push(rare, ones(rare));
        table.push(frequent, ones(frequent));
        ++pushes;
        run.step(block.size());
      }
      for (const float value : column_of(table.pull(all_rare))) EXPECT_EQ(value, 0);
      for (const float value : column_of(table.pull(frequent))) {
        EXPECT_LE(value, std::max(0.0F, pushes - 1));
        EXPECT_GE(value, pushes - 2) << "the count of the first push may be lost";
      }
    });
  });
}

TEST(Admission, A_resumed_run_keeps_its_rows_and_may_change_the_threshold) {
  const test::TempFolder folder;
  const auto train = [](const Config& config, int epochs, uint64_t admit_after) {
    simulate(config, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.admit_after = admit_after});
      for (const int epoch : run.epochs(epochs)) {
        run.once([&] { table.push({-1, epoch}, {1, 1}); });
      }
    });
  };
  train(runtime::in_folder(folder, {.nodes = 2}), 2, 2);
  train(runtime::resuming(runtime::in_folder(folder, {.nodes = 3})), 3, 3);
  EXPECT_EQ(saved_rows(folder), (std::map<int64_t, float>{{-1, 2}}));
  train(runtime::resuming(runtime::in_folder(folder)), 4, 1);
  train(runtime::resuming(runtime::in_folder(folder, {.nodes = 2})), 5, 2);
  EXPECT_EQ(saved_rows(folder), (std::map<int64_t, float>{{-1, 4}, {3, 1}}));
}

void expect_refusal(const Config& config, const std::function<void(Run&)>& work) {
  expect_error(ErrorCode::invalid_input, [&] { simulate(silent(config), work); });
}

TEST(GrowthLimits, Impossible_declarations_and_calls_are_refused) {
  const TableShape shapes[] = {{.admit_after = 0},
                               {.admit_after = 256},
                               {.rows = 4, .admit_after = 2},
                               {.state_dim = 1, .admit_after = 2},
                               {.exact = true, .admit_after = 2}};
  for (const TableShape& shape : shapes) {
    SCOPED_TRACE(&shape - shapes);
    expect_refusal({}, [&](auto& run) { run.table("t", shape); });
  }
  const auto table = [](hemiola::Run& run) { return run.table("t", {.admit_after = 2}); };
  expect_refusal({.nodes = 2, .scheme = "bsp strict"}, table);
  expect_refusal({}, [&](auto& run) { table(run).edit({1}); });
  expect_refusal({.workers = 2}, [](hemiola::Run& run) {
    run.table("t", {.admit_after = run.id() == 0 ? 2U : 3U});
  });
  expect_refusal({}, [&](hemiola::Run& run) {
    const TableId id = table(run).id();
    run.for_each_block({.blocks = {{.examples = 1}}}, [&](Block& block) {
      std::array<float*, 1> row{};
      block.parameters().rows(id, std::array{Key{1}}, Access::read, row);
    });
  });
}

}  // namespace
}  // namespace hemiola
