// Tests the zero-copy API: for_each_block() over a grid of two tables, evaluate() and hooks.
#include "hemiola/runtime/loops/block_loops.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <numeric>

#include "hemiola/runtime/node/simulated_node_for_test.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/sim/world.h"

namespace hemiola::runtime {
namespace {

TEST(BlockLoops, A_replica_that_differs_from_the_others_is_found) {
  EXPECT_EQ(first_unequal_worker(std::vector<double>{7, 7, 7}), std::nullopt);
  EXPECT_EQ(first_unequal_worker(std::vector<double>{7, 7, 8}), WorkerId{2});
  EXPECT_EQ(first_unequal_worker(std::vector<double>{6, 7, 7}), WorkerId{1});
}

// Notes the blocks in the order in which any worker begins them.
struct BlockOrder {
  static constexpr size_t kBlocks = 150, kSize = 10;

  void operator()(Run& run) {
    const Table table = run.table("t", {.rows = 8});
    for ([[maybe_unused]] const int epoch : run.epochs(1)) {
      for (const Examples block : run.blocks(kBlocks * kSize, kSize, {.shuffle = shuffle})) {
        begun.push_back(block.front() / kSize);
        if (begun.size() == kBlocks / 2) halfway.request_stop();
        table.push({block.front() % 8}, {1});
      }
    }
  }

  // The most blocks that any block has overtaken.
  size_t most_overtaken() const {
    std::vector<bool> has_begun(kBlocks);
    ptrdiff_t most = 0;
    for (const size_t block : begun) {
      most = std::max(most, std::count(has_begun.begin(), has_begun.begin() + block, false));
      has_begun[block] = true;
    }
    EXPECT_EQ(has_begun, std::vector<bool>(kBlocks, true));
    return static_cast<size_t>(most);
  }

  bool shuffle = false;
  std::vector<size_t> begun = {};
  std::stop_source halfway = {};
};

TEST(BlockLoops, Without_shuffle_a_block_overtakes_only_those_that_other_workers_were_given) {
  for_each_kill({"ssp(2)", "async", "bsp strict"}, seeds_each() / 3, 0.5, [](const Config& config) {
    const auto limit = static_cast<size_t>(2 * config.nodes * config.workers);
    for (const bool shuffle : {false, true}) {
      BlockOrder order{shuffle};
      simulate(config, std::ref(order));
      EXPECT_EQ(order.most_overtaken() > limit, shuffle) << order.most_overtaken();
    }
  });
}

TEST(BlockLoops, Long_blocks_are_assigned_one_by_one_even_after_a_loop_of_short_ones) {
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 3, .workers = 1});
  config.simulation.ns_per_example = 1e4;
  BlockOrder order;
  simulate(config, [&](hemiola::Run& run) {
    constexpr size_t kLong = 10'000;
    const Table table = run.table("t", {.rows = 8});
    for (const Examples block : run.blocks(1, 1)) table.push({block.front()}, {1});
    for (const Examples block : run.blocks(BlockOrder::kBlocks * kLong, kLong, {.shuffle = false}))
      order.begun.push_back(block.front() / kLong);
  });
  EXPECT_LE(order.most_overtaken(), 3U);
}

TEST(BlockLoops, A_leaving_node_reports_its_finished_blocks_although_backups_are_rare) {
  constexpr size_t kBlocks = 200, kRows = 2000, kDim = 64;
  const test::TempFolder folder;
  Config config = in_folder(folder, {.nodes = 3, .workers = 1, .saves_model = false});
  config.simulation = {.ns_per_example = 15e6};
  const NodeSetup setup = setup_of(config);
  std::deque<SimulatedNode> nodes;
  sim::World world({.membership_store = true});
  size_t begun = 0;
  const auto program = [&](hemiola::Run& run) {
    const Table table = run.table("t", {.dim = kDim, .optimizer = sgd(1)});
    std::vector<uint64_t> keys(kRows);
    for (const Examples block : run.blocks(kBlocks, 1)) {
      if (++begun == kBlocks / 2) world.inject(sim::leave(world.now(), NodeId{1}));
      std::iota(keys.begin(), keys.end(), block.front() % 30 * kRows);
      table.push(keys, std::vector<float>(kRows * kDim, 1));
    }
  };
  add_nodes(world, nodes, setup, program);
  ASSERT_TRUE(world.run().finished);
  EXPECT_GE(begun, kBlocks);
  EXPECT_LE(begun, kBlocks + 1);
}

TEST(BlockLoops, Without_shuffle_a_resumed_loop_continues_with_the_next_block) {
  const test::TempFolder folder;
  BlockOrder order;
  Config config = in_folder(folder, {.nodes = 3, .workers = 1});
  config.simulation.ns_per_example = 1e7;
  config.stop = order.halfway.get_token();
  expect_error(ErrorCode::interrupted, [&] { simulate(config, std::ref(order)); });
  const size_t done = std::exchange(order.begun, {}).size();
  ASSERT_LT(done, BlockOrder::kBlocks);
  simulate(resuming(in_folder(folder, {.nodes = 1, .workers = 1})), std::ref(order));
  EXPECT_TRUE(std::ranges::equal(order.begun, Examples(done, BlockOrder::kBlocks)));
}

// Block (i, j) adds 1 to the rows of partition i of the users and partition j of the items. The
// second float of each row is its key, which shows whether a pointer leads to the right row.
struct GridCounting {
  static constexpr uint32_t kUsers = 43, kItems = 17, kUserPartitions = 8, kItemPartitions = 5;

  static Table declare(Run& run, const std::string& name, uint32_t rows, uint32_t partitions) {
    std::vector<float> start(2 * rows);
    for (uint32_t key = 0; key < rows; ++key) start[2 * key + 1] = static_cast<float>(key);
    return run.table(name,
                     {.rows = rows, .dim = 2, .init = values(start), .partitions = partitions});
  }

  static void count(const PartitionRows& rows, uint32_t partition, uint32_t partitions,
                    uint32_t table_rows) {
    for (uint32_t key = partition; key < table_rows; key += partitions) {
      EXPECT_EQ(rows[key / partitions][1], key);
      rows[key / partitions][0] += 1;
    }
  }

  void operator()(Run& run) {
    const Table users = declare(run, "users", kUsers, kUserPartitions);
    const Table items = declare(run, "items", kItems, kItemPartitions);
    const BlockPlan plan =
        run.grid(users, items, std::vector<uint32_t>(kUserPartitions * kItemPartitions, 10));
    for (const int epoch : run.epochs(epochs)) {
      const Totals totals = run.for_each_block(plan, [&](Block& block) {
        EXPECT_EQ(block.work().epoch, static_cast<uint32_t>(epoch));
        const PartitionRows user_partition = block.partition(users),
                            item_partition = block.partition(items);
        count(user_partition, block.index() / kItemPartitions, kUserPartitions, kUsers);
        count(item_partition, block.index() % kItemPartitions, kItemPartitions, kItems);
        run.add(block.index());
        run.step();
      });
      EXPECT_EQ(totals.examples, 400);
      EXPECT_EQ(totals[0], 39 * 40 / 2);
      const Evaluation parts{
          .parts = kUserPartitions,
          .evaluate = [](uint32_t part, Parameters&, auto sums) { sums[0] += part; },
          .metrics = [](auto sums) { return std::vector<Metric>{{"parts", sums[0]}}; },
          .partition_of = [](uint32_t part) { return Key{part}; }};
      EXPECT_EQ(run.evaluate(parts).at(0).value, 7 * 8 / 2);
      if (after_epoch) after_epoch(run, epoch);
    }
    run.once([&] { user_rows = users.values(), item_rows = items.values(); });
  }

  static std::vector<float> rows_with(uint32_t count, uint32_t rows) {
    std::vector<float> all;
    for (uint32_t key = 0; key < rows; ++key)
      all.push_back(static_cast<float>(count)), all.push_back(static_cast<float>(key));
    return all;
  }
  void expect_exact() const {
    EXPECT_EQ(user_rows, rows_with(epochs * kItemPartitions, kUsers));
    EXPECT_EQ(item_rows, rows_with(epochs * kUserPartitions, kItems));
  }

  int epochs = 3;
  std::function<void(Run&, int epoch)> after_epoch = {};
  std::vector<float> user_rows = {}, item_rows = {};
};

const std::vector<Config> kGridJobs = {{},
                                       {.workers = 3},
                                       {.scheme = "rotate"},
                                       {.nodes = 3, .scheme = "rotate"},
                                       {.nodes = 2, .workers = 2, .scheme = "rotate"},
                                       {.nodes = 3, .scheme = "ssp(2)"}};

std::string name_of(const Config& job) {
  return job.scheme + " on " + std::to_string(job.nodes) + " x " + std::to_string(job.workers);
}

TEST(BlockLoops, Each_block_of_a_grid_changes_its_two_partitions_once) {
  for (const Config& job : kGridJobs) {
    SCOPED_TRACE(name_of(job));
    GridCounting grid;
    simulate(silent(job), std::ref(grid));
    grid.expect_exact();
  }
}

TEST(BlockLoops, No_block_of_a_grid_is_lost_when_a_node_fails) {
  for_each_kill({"rotate", "ssp(3)", "bsp"}, seeds_each(), 0.5, [](const Config& config) {
    GridCounting grid;
    EXPECT_EQ(simulate(config, std::ref(grid)).nodes_lost, 1u);
    ASSERT_EQ(grid.user_rows.size(), 2 * grid.kUsers);
    for (uint32_t key = 0; key < grid.kUsers; ++key)
      EXPECT_GE(grid.user_rows[2 * key], 3 * grid.kItemPartitions);
    for (uint32_t key = 0; key < grid.kItems; ++key)
      EXPECT_GE(grid.item_rows[2 * key], 3 * grid.kUserPartitions);
  });
}

TEST(BlockLoops, Both_tables_of_a_grid_are_saved_and_resumed_under_another_scheme) {
  for (size_t i = 0; i < kGridJobs.size(); ++i) {
    const Config &first = kGridJobs[i], &second = kGridJobs[(i + 1) % kGridJobs.size()];
    SCOPED_TRACE(name_of(first) + ", then " + name_of(second));
    const test::TempFolder folder;
    GridCounting grid{.after_epoch = [](hemiola::Run& run, int epoch) {
      if (epoch == 0) run.save();
      if (epoch == 1) run.checkpoint();
      if (epoch == 2) throw Error("enough");
    }};
    expect_error("enough", [&] { simulate(in_folder(folder, first), std::ref(grid)); });
    EXPECT_EQ(saved_values(folder, "users"), grid.rows_with(grid.kItemPartitions, grid.kUsers));
    EXPECT_EQ(saved_values(folder, "items"), grid.rows_with(grid.kUserPartitions, grid.kItems));
    grid.after_epoch = [](hemiola::Run& run, int epoch) {
      EXPECT_EQ(epoch, 2);
      run.save();
    };
    simulate(resuming(in_folder(folder, second)), std::ref(grid));
    grid.expect_exact();
    EXPECT_EQ(saved_values(folder, "users"), grid.user_rows);
    EXPECT_EQ(saved_values(folder, "items"), grid.item_rows);
  }
}

TEST(BlockLoops, Rows_of_rotating_partitions_can_be_pulled_and_pushed) {
  for (const Config& job : kGridJobs) {
    SCOPED_TRACE(name_of(job));
    simulate(silent(job), [](hemiola::Run& run) {
      const Table users = GridCounting::declare(run, "users", 40, 8);
      const Table items = GridCounting::declare(run, "items", 10, 3);
      for (const Examples block : run.blocks(400, 4)) {
        for (const size_t example : block) {
          const size_t user = example % 40, item = example / 40;
          items.prefetch({item});
          EXPECT_EQ(items.pull({size_t{0}, item})[1][1], item);
          users.push({user}, {1, 0});
          items.edit({item})[0][0] += 1;
        }
      }
      EXPECT_EQ(users.values(), GridCounting::rows_with(10, 40));
      EXPECT_EQ(items.values(), GridCounting::rows_with(40, 10));
    });
  }
}

TEST(BlockLoops, Hooks_run_at_the_start_after_each_loop_and_before_saving) {
  const test::TempFolder folder;
  std::vector<std::string> calls(4);
  simulate(in_folder(folder, {.nodes = 2, .workers = 2}), [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 4});
    const auto note = [&](char letter) {
      return [&, letter](const Hook& hook, Parameters&) {
        calls.at(hook.worker) += {letter, static_cast<char>('0' + hook.round)};
      };
    };
    run.hook(Hook::When::start, 1, note('s'));
    run.hook(Hook::When::epoch, 2, note('e'));
    run.hook(Hook::When::save, 1, [table](const Hook& hook, Parameters& rows) {
      const Key key{hook.worker};
      float* row = nullptr;
      rows.rows(table.id(), {&key, 1}, Access::write, {&row, 1});
      *row = static_cast<float>(hook.workers + hook.worker);
    });
    const BlockPlan plan{std::vector<BlockSpec>(9, {1})};
    for ([[maybe_unused]] const int epoch : run.epochs(2))
      run.for_each_block(plan, [&](Block&) { run.step(); });
  });
  EXPECT_EQ(calls, std::vector<std::string>(4, "s0e0e1e0e1"));
  EXPECT_EQ(saved_values(folder, "t"), (std::vector<float>{4, 5, 6, 7}));
}

TEST(BlockLoops, The_start_hook_runs_again_after_a_failure) {
  int starts = 0;
  const Simulation kill{.ns_per_example = 1e7, .kills = {{2, 0.3}}};
  simulate(silent({.nodes = 3, .simulation = kill}), [&](hemiola::Run& run) {
    run.hook(Hook::When::start, 1, [&](const Hook&, Parameters&) { ++starts; });
    run.for_each_block({std::vector<BlockSpec>(300, {1})}, [&](Block&) { run.step(); });
  });
  EXPECT_EQ(starts, 3 + 2);
}

// The traffic of a job under the scheme "rotate". The table that moves is much larger than all
// other messages, and each node visits all of it in every epoch.
class RotationTraffic : public testing::TestWithParam<int> {
 protected:
  struct Job {
    bool has_backups = false;
    bool evaluates = false;
  };

  // The bytes that the nodes send in an epoch, in multiples of the size of the table that moves.
  static double tables_sent_per_epoch(Job job) {
    constexpr int kEpochs = 4;
    constexpr uint32_t kDim = 16384;
    const uint32_t partitions = 3 * static_cast<uint32_t>(GetParam());
    uint64_t bytes = 0;
    Config config = silent({.nodes = GetParam(),
                            .scheme = "rotate",
                            .settings = {job.has_backups ? "sync.copies=2" : "sync.copies=1"}});
    config.simulation.ns_per_example = 1e6;
    config.simulation.on_message = [&](uint64_t size) { bytes += size; };
    simulate(config, [&](hemiola::Run& run) {
      const Table staying = run.table("staying", {.rows = partitions, .partitions = partitions});
      const Table moving =
          run.table("moving", {.rows = partitions, .dim = kDim, .partitions = partitions});
      const BlockPlan plan =
          run.grid(staying, moving, std::vector<uint32_t>(size_t{partitions} * partitions, 1));
      const auto read_all = [&](uint32_t, Parameters& parameters, std::span<double>) {
        for (Key key{0}; key.value < partitions; ++key.value) {
          float* row = nullptr;
          parameters.rows(moving.id(), {&key, 1}, Access::read, {&row, 1});
        }
      };
      for ([[maybe_unused]] const int epoch : run.epochs(kEpochs)) {
        run.for_each_block(plan, [&](Block& block) {
          block.partition(staying)[0][0] += 1;
          block.partition(moving)[0][0] += 1;
          run.step();
        });
        if (!job.evaluates) continue;
        run.evaluate({.parts = partitions,
                      .evaluate = read_all,
                      .metrics = [](auto) { return std::vector<Metric>{}; },
                      .partition_of = [](uint32_t part) { return Key{part}; }});
      }
    });
    return static_cast<double>(bytes) / kEpochs / (partitions * kDim * sizeof(float));
  }
};

TEST_P(RotationTraffic, A_partition_is_backed_up_about_once_and_not_by_each_node_that_changed_it) {
  const double backups = tables_sent_per_epoch({.has_backups = true}) - tables_sent_per_epoch({});
  EXPECT_LT(backups, 2);
}

TEST_P(RotationTraffic, An_evaluation_fetches_a_partition_once_per_node_and_not_once_per_part) {
  const double copies = tables_sent_per_epoch({.evaluates = true}) - tables_sent_per_epoch({});
  EXPECT_LT(copies, GetParam());
}

INSTANTIATE_TEST_SUITE_P(Nodes, RotationTraffic, testing::Values(3, 8));

TEST(BlockLoops, An_exact_table_refuses_pushes_in_a_loop_that_could_count_them_twice) {
  const auto work = [](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 1, .exactly_once = true});
    run.for_each_block({.blocks = {{1}}}, [&](Block&) { table.push({0}, {1}); });
  };
  expect_error("is exact", [&] { simulate(silent({.nodes = 2}), work); });
}

TEST(BlockLoops, Changes_to_a_replica_after_an_evaluation_are_kept_when_a_node_is_replaced) {
  for_each_kill({"ssp(3)"}, seeds_each() / 2, 1, [](const Config& config) {
    size_t programs = 0;
    simulate(config, [&](hemiola::Run& run) {
      std::vector<float> weights(32);
      float& own = weights.at(programs++);
      run.replica("weights", weights);
      for ([[maybe_unused]] const int epoch : run.epochs(16)) {
        run.evaluate({.evaluate = [](uint32_t, Parameters&, std::span<double>) {},
                      .metrics = [](auto) { return std::vector<Metric>{}; }});
        const float before = own;
        own += 1;
        run.step(100 / run.workers());
        run.barrier();
        EXPECT_GT(own, before);
      }
      run.finish();
    });
  });
}

TEST(BlockLoops, A_push_before_a_loop_that_omits_its_barrier_is_refused) {
  const auto work = [](bool has_barrier) {
    return [=](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      for ([[maybe_unused]] const int epoch : run.epochs(2)) {
        table.push({0}, {1});
        if (has_barrier) run.barrier();
        run.for_each_block({.blocks = {{1}}}, [](Block&) {});
      }
    };
  };
  expect_error("call barrier()", [&] { simulate(silent({.nodes = 2}), work(false)); });
  simulate(silent({.nodes = 2}), work(true));
}

TEST(BlockLoops, A_replica_is_synchronised_before_and_after_the_loop_in_every_epoch) {
  for (const char* scheme : {"ssp(3)", "local(3)"}) {
    simulate(silent({.nodes = 2, .scheme = scheme}), [&](hemiola::Run& run) {
      std::vector<float> weights(1);
      run.replica("weights", weights);
      const float change = run.id() == 0 ? 2 : 0;  // its mean is 1
      for (const int epoch : run.epochs(3)) {
        // The other worker may see the next change already.
        EXPECT_TRUE(run.id() != 0 || weights[0] == static_cast<float>(2 * epoch)) << scheme;
        weights[0] += change;
        run.for_each_block({.blocks = {{1}, {1}, {1}}},
                           [&](Block&) { EXPECT_EQ(weights[0], 2 * epoch + 1) << scheme; });
        weights[0] += change;
      }
      run.finish();
    });
  }
}

TEST(BlockLoops, Only_the_two_tables_of_a_grid_have_partitions_and_only_if_they_are_not_exact) {
  const auto partition_of = [](uint32_t table, bool exact) {
    simulate(silent({.nodes = 2}), [=](hemiola::Run& run) {
      const Table tables[] = {
          run.table("rows", {.rows = 3, .partitions = 3, .exactly_once = exact}),
          run.table("columns", {.rows = 2, .partitions = 2}),
          run.table("biases", {.rows = 3, .partitions = 3})};
      run.for_each_block(run.grid(tables[0], tables[1], std::vector<uint32_t>(6, 1)),
                         [&](Block& block) { block.partition(tables[table]); });
    });
  };
  expect_error("needs a plan", [&] { partition_of(2, false); });
  expect_error("is exact", [&] { partition_of(0, true); });
}

TEST(BlockLoops, A_plan_with_two_blocks_in_one_cell_is_refused) {
  const auto work = [](hemiola::Run& run) {
    run.for_each_block({.blocks = {{1, 0, 1}, {1, 0, 1}}}, [](Block&) {});
  };
  expect_error("two blocks", [&] { simulate(silent({.nodes = 2}), work); });
}

TEST(BlockLoops, With_another_block_size_the_unfinished_epoch_begins_again) {
  for (const size_t block_size : {4, 20}) {
    const test::TempFolder folder;
    const Config config = in_folder(folder, {.nodes = 3});
    stop_counting(config, 300);
    int steps = 0;
    Counting counting{.block_size = block_size, .after_step = [&](auto&, int) { ++steps; }};
    simulate(resuming(config), std::ref(counting));
    EXPECT_EQ(steps, 400);
    EXPECT_EQ(counting.total, 3 * Counting::kExamples);
    EXPECT_GE(std::ranges::min(counting.plain), 24);
    EXPECT_EQ(counting.exact, counting.plain);
  }
}

}  // namespace
}  // namespace hemiola::runtime
