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

// One worker prefetches, pulls and pushes recurring keys, and compares every read with its own
// count of the pushes. It expects that push number `expected_admission` to a key is the first one
// that is applied.
bool reads_are_correct(const Config& config, const TableShape& shape, int expected_admission) {
  bool correct = true;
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
        correct = correct && rows[i][0] == (shape.optimizer.adds() ? applied : -applied);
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
        pushes, [&](auto& entry) { return entry.second >= expected_admission; });
    const uint64_t rows = run.count_rows(table);
    correct = correct && rows == static_cast<uint64_t>(admitted);
    check(scattered_keys(0, 150));
  });
  return correct;
}

TEST(Admission, A_worker_reads_all_its_pushes_except_those_dropped_before_admission) {
  for_each_table_config([](const Config& config) {
    EXPECT_TRUE(reads_are_correct(config, {.admit_after = 3}, 3));
    EXPECT_TRUE(reads_are_correct(config, {.dim = 1, .optimizer = sgd(1), .admit_after = 2}, 2));
  });
  EXPECT_TRUE(reads_are_correct(silent({.nodes = 3, .settings = {"sync.compress=bf16"}}),
                                {.admit_after = 3}, 3));
  EXPECT_FALSE(reads_are_correct(silent({.nodes = 3}), {.admit_after = 2}, 3)) << "the control";
}

TEST(Admission, The_pushes_of_all_workers_count_and_a_repeated_key_counts_once) {
  simulate(silent({.nodes = 3, .workers = 2}), [](hemiola::Run& run) {
    const Table table = run.table("t", {.admit_after = 6});
    const std::vector<int64_t> pushed_by_all = scattered_keys(0, 50),
                               pushed_by_five = scattered_keys(50, 50);
    table.push(pushed_by_all, ones(pushed_by_all));
    if (run.id() > 0) table.push(pushed_by_five, ones(pushed_by_five));
    if (run.id() == 0) table.push(std::vector<int64_t>(10, 7), std::vector<float>(10, 1));
    EXPECT_EQ(run.count_rows(table), pushed_by_all.size());
    EXPECT_EQ(column_of(table.pull(pushed_by_all)), ones(pushed_by_all));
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

// A stream of epochs, each with new keys, that also returns to keys of earlier epochs. Every worker
// takes kSteps steps in an epoch, so the job's count of steps does not depend on who is fast. A
// table whose `expire_after` is two epochs then has exactly the rows of the last two.
struct Stream {
  static constexpr int kSteps = 4;
  static constexpr uint64_t kKeys = 300;

  // The groups of keys that are pushed to in `epoch`. Group 0 is always in use. Every other group
  // is used in two epochs. An odd group pauses for one epoch in between, so its rows survive. An
  // even group pauses for two, so its rows expire.
  static std::vector<int> groups_in(int epoch) {
    std::vector<int> groups{0, epoch + 1};
    if (epoch >= 2 && (epoch - 1) % 2 == 1) groups.push_back(epoch - 1);
    if (epoch >= 3 && (epoch - 2) % 2 == 0) groups.push_back(epoch - 2);
    return groups;
  }
  // By group: the number of epochs in which it was pushed to since its rows were created.
  static std::map<int, float> live_groups_after(int last_epoch) {
    std::map<int, float> values;
    std::map<int, int> last_use;
    for (int epoch = 0; epoch <= last_epoch; ++epoch) {
      for (const int group : groups_in(epoch)) ++values[group], last_use[group] = epoch;
      std::erase_if(values, [&](auto& group) { return last_use[group.first] <= epoch - 2; });
    }
    return values;
  }
  static std::vector<int64_t> keys_of(int group) { return scattered_keys(group * kKeys, kKeys); }

  void operator()(Run& run) {
    const Table table = run.table("t", {.expire_after = expire_after});
    for (const int epoch : run.epochs(epochs)) {
      // The updates set the values instead of adding 1, so that repeating them does no harm.
      run.once([&] {
        for (const int group : groups_in(epoch)) {
          std::vector<float> updates = column_of(table.pull(keys_of(group)));
          const float wanted = live_groups_after(epoch).at(group);
          for (float& update : updates) {
            is_correct = is_correct && (update == wanted - 1 || (has_faults && update == wanted));
            update = wanted - update;
          }
          table.push(keys_of(group), updates);
        }
      });
      for (int step = 0; step < kSteps; ++step) {
        table.prefetch(keys_of(std::max(epoch - 1, 0)), 1);
        table.pull(keys_of(std::max(epoch - 1, 0)));
        run.step(1);
      }
      if (before_check) before_check(run, epoch);
      const uint64_t rows = run.count_rows(table);
      is_correct = is_correct && rows == live_groups_after(epoch).size() * kKeys;
      // With faults this runs in once(), because a process that is catching up would read later
      // values here.
      has_faults ? run.once([&] { verify_values(table, epoch); }) : verify_values(table, epoch);
    }
  }

  void verify_values(const Table& table, int epoch) {
    std::map<int, float> live = live_groups_after(epoch);
    for (int group = 0; group <= epoch + 1; ++group)
      is_correct =
          is_correct && column_of(table.pull(keys_of(group))) == std::vector(kKeys, live[group]);
    checked_epochs = std::max(checked_epochs, epoch + 1);
  }

  bool is_correct_under(const Config& config) {
    result = simulate(config, std::ref(*this));
    return is_correct && checked_epochs == epochs;
  }

  uint64_t expire_after = 2 * kSteps;
  int epochs = 7;
  bool has_faults = false;
  std::function<void(Run&, int epoch)> before_check = {};
  bool is_correct = true;
  int checked_epochs = 0;
  Result result = {};
};

TEST(Expiry, Exactly_the_rows_without_recent_updates_expire_and_return_to_initial_values) {
  for_each_table_config(
      [](const Config& config) { EXPECT_TRUE(Stream().is_correct_under(config)); });
  for (const uint64_t wrong : {0, Stream::kSteps, 2 * Stream::kSteps + 1}) {
    EXPECT_FALSE(Stream{.expire_after = wrong}.is_correct_under(silent({.nodes = 3})))
        << "the control";
  }
}

TEST(Expiry, A_resumed_run_removes_the_same_rows) {
  const test::TempFolder folder;
  EXPECT_TRUE(Stream{.epochs = 3}.is_correct_under(runtime::in_folder(folder, {.nodes = 2})));
  EXPECT_TRUE(
      Stream{}.is_correct_under(runtime::resuming(runtime::in_folder(folder, {.nodes = 3}))));
  EXPECT_EQ(saved_rows(folder).size(), Stream::live_groups_after(6).size() * Stream::kKeys);
}

// An expiry check takes far less time than the steps, so each fault is timed to hit a check. The
// checks of the first and the last epoch are included.
TEST(Expiry, The_right_rows_expire_when_nodes_fail_during_an_expiry_check_or_rejoin) {
  Config config = silent({.nodes = 4, .scheme = "ssp(1)"});
  config.simulation.ns_per_example = 1e7;
  std::map<int, double> check_times;
  const auto record_time = [&](hemiola::Run& run, int epoch) { check_times[epoch] = run.now(); };
  ASSERT_TRUE((Stream{.has_faults = true, .before_check = record_time}.is_correct_under(config)));
  uint32_t nodes_lost = 0;
  for (uint64_t seed = 0; seed < 5 * runtime::seeds_each(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    const auto node = static_cast<uint32_t>(random.below(4));
    const double at = check_times[static_cast<int>(random.below(7))] + random.uniform(0, 1e-3);
    config.simulation.kills = {{node, at}};
    config.simulation.restarts.clear();
    // The second node has neither the rows of the first nor their backups.
    if (seed % 3 == 1)
      config.simulation.kills.push_back({(node + 2) % 4, at + random.uniform(0, 1e-4)});
    if (seed % 3 == 2) config.simulation.restarts = {{node, at + random.uniform(0.001, 0.1)}};
    Stream stream{.has_faults = true};
    ASSERT_TRUE(stream.is_correct_under(config));
    nodes_lost += stream.result.nodes_lost;
  }
  EXPECT_GT(nodes_lost, 4 * runtime::seeds_each());
}

// Each block pushes to keys of its own and to some that stay in use. Blocks may be repeated, so
// only lower bounds are known for the values.
TEST(Expiry, In_a_long_stream_of_blocks_the_table_stays_small_and_keeps_the_rows_in_use) {
  // The last loop comes after any join, whose pause would let more of its rows expire.
  constexpr uint64_t kLoops = 18, kBlocks = 50, kNewKeys = 20;
  runtime::for_each_kill(
      {"ssp(2)", "async"}, runtime::seeds_each() / 2, 0.5, [&](const Config& config) {
        const bool zero_copy = config.seed % 2 == 0;
        const std::vector<int64_t> long_lived = scattered_keys(1 << 30, 100);
        simulate(config, [&](hemiola::Run& run) {
          // A loop has at least 4 steps, because there are at most 16 workers.
          const Table table = run.table("t", {.admit_after = 2, .expire_after = 4});
          for (const int loop : run.epochs(kLoops)) {
            const auto train = [&](uint64_t block) {
              const std::vector<int64_t> keys =
                  scattered_keys((loop * kBlocks + block) * kNewKeys, kNewKeys);
              for (int push = 0; push < 3; ++push) table.push(keys, ones(keys));
              table.push(long_lived, ones(long_lived));
              run.step(2);
            };
            if (zero_copy) {
              run.for_each_block({.blocks = std::vector(kBlocks, BlockSpec{.examples = 2})},
                                 [&](Block& block) { train(block.index()); });
            } else {
              for (const Examples block : run.blocks(2 * kBlocks, 2)) train(block[0] / 2);
            }
          }
          EXPECT_EQ(run.count_rows(table), long_lived.size() + kBlocks * kNewKeys);
          run.once([&] {
            EXPECT_GE(std::ranges::min(column_of(table.pull(long_lived))), kLoops * kBlocks - 2);
          });
        });
      });
}

void expect_refusal(const Config& config, const std::function<void(Run&)>& work) {
  expect_error(ErrorCode::invalid_input, [&] { simulate(silent(config), work); });
}

TEST(GrowthLimits, Invalid_declarations_and_calls_are_rejected) {
  const TableShape shapes[] = {{.admit_after = 0},
                               {.admit_after = 256},
                               {.rows = 4, .expire_after = 5},
                               {.rows = 4, .admit_after = 2},
                               {.state_dim = 1, .admit_after = 2},
                               {.exactly_once = true, .admit_after = 2}};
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
