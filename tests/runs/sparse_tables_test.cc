// Sparse tables and row optimizers, through the public API and in the simulator.
#include <gtest/gtest.h>

#include <cmath>
#include <limits>
#include <map>
#include <numeric>
#include <set>

#include "hemiola/kernels/optimizer.h"
#include "hemiola/runtime/programs_for_test.h"
#include "job/job_text.h"
#include "tests/support/largest_error.h"
#include "trainer/trainer.h"

namespace hemiola {
namespace {

using runtime::expect_error;
using runtime::silent;

constexpr size_t kDim = 5, kRows = 200, kBatch = 24;
constexpr RowOptimizer kOptimizers[] = {
    {}, sgd(0.1F, 0.01F), adagrad(0.1F, 0.01F), rowwise_adagrad(0.1F, 0.01F), adam(0.05F, 0.01F)};

std::vector<float> pull_values(const Table& table, const std::vector<int64_t>& keys) {
  const Pulled rows = table.pull(keys);
  std::vector<float> values;
  for (size_t i = 0; i < rows.size(); ++i)
    values.insert(values.end(), rows[i].begin(), rows[i].end());
  return values;
}

// One worker moves rows towards target values while the others wait. Each update depends on the
// values that the worker has read, so a read that lacks one of its pushes changes the result.
struct Fitting {
  static constexpr int kStepsInEpoch = 10;

  // Half of the sparse keys are negative, and they differ in their high bits.
  int64_t key(uint64_t row) const { return static_cast<int64_t>(sparse ? mix(row, 7) : row); }
  std::vector<int64_t> all_keys() const {
    std::vector<int64_t> keys;
    for (size_t row = 0; row < kRows; ++row) keys.push_back(key(row));
    return keys;
  }
  // The keys repeat, within a batch and from one to the next.
  std::vector<int64_t> batch(int step) const {
    Random random(step);
    std::vector<int64_t> keys(kBatch);
    for (int64_t& k : keys) k = key(random.below(1 + random.below(kRows)));
    return keys;
  }
  std::vector<float> updates(std::vector<float> values) const {
    for (size_t i = 0; i < values.size(); ++i) {
      const float error = values[i] - static_cast<float>(1 + i % kDim);
      values[i] = optimizer.adds() ? -0.1F * error : error;
    }
    return values;
  }
  // The learning rate is set only in the second epoch, so a process that resumes later must restore
  // it.
  float rate(int epoch) const { return optimizer.learning_rate * (epoch > 0 ? 0.5F : 1); }

  void operator()(Run& run) {
    const Table table = run.table(
        "t", {.rows = sparse ? 0 : kRows, .dim = kDim, .init = normal(1), .optimizer = optimizer});
    for (const int epoch : run.epochs(epochs)) {
      if (epoch == 0) run.once([&] { initial = pull_values(table, all_keys()); });
      if (epoch == 1 && !optimizer.adds()) table.set_learning_rate(rate(epoch));
      run.once([&] {
        for (int step = epoch * kStepsInEpoch; step < (epoch + 1) * kStepsInEpoch; ++step) {
          if (prefetches) table.prefetch(batch(step + 2), 2);
          table.push(batch(step), updates(pull_values(table, batch(step))));
          run.step();
        }
      });
      run.once([&] { result = pull_values(table, all_keys()); });
    }
  }

  std::vector<float> train(Config config) {
    simulate(config, std::ref(*this));
    return result;
  }

  // The same training without the engine. REQUIRES: train() has set `initial`.
  std::vector<float> expected() const {
    std::map<int64_t, std::vector<float>> rows;
    for (size_t row = 0; row < kRows; ++row) {
      rows[key(row)].assign(&initial[row * kDim], &initial[row * kDim] + kDim);
      rows[key(row)].resize(kDim + optimizer.state_length(kDim));
    }
    const auto read = [&](const std::vector<int64_t>& keys) {
      std::vector<float> values;
      for (const int64_t k : keys) values.insert(values.end(), &rows[k][0], &rows[k][0] + kDim);
      return values;
    };
    for (int step = 0; step < epochs * kStepsInEpoch; ++step) {
      const std::vector<int64_t> keys = batch(step);
      const std::vector<float> pushed = updates(read(keys));
      std::map<int64_t, std::array<float, kDim>> sums;
      for (size_t i = 0; i < pushed.size(); ++i) sums[keys[i / kDim]][i % kDim] += pushed[i];
      const OptimizerStep this_step =
          optimizer_step(optimizer, rate(step / kStepsInEpoch), step + 1);
      for (const auto& [k, sum] : sums) {
        for (size_t c = 0; c < kDim && optimizer.adds(); ++c) rows[k][c] += sum[c];
        if (!optimizer.adds())
          apply_gradient(optimizer, this_step, rows[k].data(), sum.data(), kDim);
      }
    }
    return read(all_keys());
  }

  std::string name() const {
    return std::string(sparse ? "sparse" : "dense") + ", optimizer " +
           std::to_string(static_cast<int>(optimizer.kind)) + (prefetches ? ", prefetching" : "");
  }

  RowOptimizer optimizer;
  bool sparse = true;
  bool prefetches = false;
  int epochs = 3;
  std::vector<float> initial = {}, result = {};
};

float largest_difference(const std::vector<float>& a, const std::vector<float>& b) {
  float largest = a.size() == b.size() ? 0 : INFINITY;
  for (size_t i = 0; i < a.size() && i < b.size(); ++i) {
    largest = test::larger_error(largest, std::abs(a[i] - b[i]));
  }
  return largest;
}

void for_each_fitting(const std::function<void(Fitting&)>& test) {
  for (const RowOptimizer& optimizer : kOptimizers) {
    for (const bool sparse : {true, false}) {
      for (const bool prefetches : {false, true}) {
        Fitting fitting{optimizer, sparse, prefetches};
        SCOPED_TRACE(fitting.name());
        test(fitting);
      }
    }
  }
}

TEST(RowOptimizers, Training_by_one_worker_is_bit_identical_on_any_number_of_nodes) {
  for_each_fitting([](Fitting& fitting) {
    const std::vector<float> single_node = fitting.train(silent({.scheme = "ssp(3)"}));
    EXPECT_LT(largest_difference(single_node, fitting.expected()), 1e-5);
    for (const int nodes : {2, 3, 4}) {
      Config config = silent({.nodes = nodes, .scheme = "ssp(3)"});
      if (nodes == 3) config.settings = {"sync.cache_mb=0"};
      EXPECT_EQ(largest_difference(fitting.train(config), single_node), 0) << nodes << " nodes";
    }
  });
}

TEST(RowOptimizers, One_worker_learns_the_same_under_every_placement) {
  for_each_fitting([](Fitting& fitting) {
    const std::vector<float> single_node = fitting.train(silent());
    for (const std::string placement : {"relocate", "replicate", "nups(8)", "intent"}) {
      const Config config = silent({.nodes = 3, .settings = {"sync.placement=" + placement}});
      EXPECT_LT(largest_difference(fitting.train(config), single_node), 1e-4) << placement;
    }
  });
}

TEST(RowOptimizers, A_resumed_run_restores_the_optimizer_state_learning_rate_and_push_count) {
  const test::TempFolder folder;
  Fitting fitting{adam(0.05F, 0.01F)};
  const std::vector<float> uninterrupted = fitting.train(silent());
  fitting.epochs = 2;
  fitting.train(runtime::in_folder(folder, {.nodes = 2}));
  fitting.epochs = 3;
  EXPECT_EQ(fitting.train(runtime::resuming(runtime::in_folder(folder, {.nodes = 3}))),
            uninterrupted);
}

TEST(RowOptimizers, A_strict_run_with_Adam_resumes_exactly_if_workers_push_unequally_often) {
  const auto train = [](Config config, int epochs) {
    config.scheme = "bsp strict";
    std::vector<float> values;
    simulate(config, [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 4, .optimizer = adam(0.1F)});
      for ([[maybe_unused]] const int epoch : run.epochs(epochs)) {
        for (const Examples block : run.blocks(4, 1)) {
          table.push({block[0]}, {1});
          run.step();
        }
      }
      run.once([&] { values = table.values(); });
    });
    return values;
  };
  const test::TempFolder folder;
  const Config config = runtime::in_folder(folder, {.nodes = 3});
  train(config, 2);
  EXPECT_EQ(train(runtime::resuming(config), 4), train(silent({.nodes = 3}), 4));
}

TEST(SparseTables, Initial_values_depend_only_on_the_seed_and_the_key) {
  constexpr int64_t kHighBit = std::numeric_limits<int64_t>::min();
  const auto initial = [](Config config, uint64_t rows, const std::vector<int64_t>& pulled_before,
                          int64_t key) {
    std::vector<float> values;
    simulate(silent(config), [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = rows, .dim = kDim, .init = normal(1)});
      run.once([&] {
        table.pull(pulled_before);
        const Pulled unsigned_key = table.pull({static_cast<uint64_t>(key)});
        values = pull_values(table, {key});
        EXPECT_TRUE(std::ranges::equal(unsigned_key[0], values));
      });
    });
    return values;
  };
  std::set<std::vector<float>> distinct_values;
  for (const int64_t key : {int64_t{0}, int64_t{-1}, int64_t{1} << 32, kHighBit, ~kHighBit}) {
    const std::vector<float> single_node = initial({}, 0, {}, key);
    EXPECT_EQ(initial({.nodes = 3, .workers = 2}, 0, {5, -7, 11}, key), single_node) << key;
    distinct_values.insert({single_node, initial({.seed = 2}, 0, {}, key)});
  }
  EXPECT_EQ(distinct_values.size(), 10U);
  EXPECT_EQ(initial({}, 10, {}, 3), initial({}, 0, {}, 3));
}

TEST(SparseTables, Each_row_is_counted_once_and_is_in_the_owned_keys_of_one_worker) {
  for (const bool sparse : {true, false}) {
    const std::vector<int64_t> keys = Fitting{.sparse = sparse}.all_keys();
    std::multiset<int64_t> listed;
    simulate(silent({.nodes = 3, .workers = 2}), [&](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = sparse ? 0 : kRows});
      EXPECT_EQ(run.count_rows(table), sparse ? 0 : kRows);
      table.push(keys, std::vector<float>(kRows, 1));
      EXPECT_EQ(run.count_rows(table), kRows);
      const std::vector<int64_t> own = run.owned_keys(table);
      listed.insert(own.begin(), own.end());
      EXPECT_EQ(pull_values(table, own), std::vector<float>(own.size(), 6));
    });
    EXPECT_EQ(listed, std::multiset(keys.begin(), keys.end()));
  }
}

TEST(SparseTables, Edits_and_exact_pushes_work_as_in_dense_tables) {
  simulate(silent({.nodes = 3}), [](hemiola::Run& run) {
    const Table edited = run.table("edited", {}),
                exact = run.table("exact", {.exactly_once = true});
    for (const Examples block : run.blocks(100, 1)) {
      edited.edit({-5})[0][0] += 1;
      exact.push({-static_cast<int64_t>(block[0] % 2)}, {1});
    }
    EXPECT_EQ(pull_values(edited, {-5, 5}), std::vector<float>({100, 0}));
    EXPECT_EQ(pull_values(exact, {-1, 0, 1}), std::vector<float>({50, 50, 0}));
  });
}

void expect_refusal(const Config& config, const std::function<void(Run&)>& work,
                    ErrorCode code = ErrorCode::invalid_input) {
  expect_error(code, [&] { simulate(silent(config), work); });
}

TEST(SparseTables, Invalid_declarations_are_rejected) {
  const TableShape optimized{.rows = 4, .optimizer = sgd(0.1F)};
  for (const TableShape& shape : {TableShape{}, optimized}) {
    for (const char* scheme : {"local(8)", "allreduce", "rotate"}) {
      expect_refusal({.nodes = 2, .scheme = scheme}, [&](auto& run) { run.table("t", shape); });
    }
  }
  const TableShape shapes[] = {{.init = values({1})},
                               {.partitions = 2},
                               {.rows = 4, .optimizer = sgd(0.1F), .partitions = 2},
                               {.optimizer = sgd(0.1F), .state_dim = 1},
                               {.optimizer = sgd(0.1F), .exactly_once = true},
                               {.optimizer = sgd(-1)},
                               {.optimizer = adagrad(NAN)},
                               {.optimizer = adam(0.1F, INFINITY)},
                               {.optimizer = {.kind = RowOptimizer::Kind::adam, .beta2 = 1}}};
  for (const TableShape& shape : shapes) {
    SCOPED_TRACE(&shape - shapes);
    expect_refusal({}, [&](auto& run) { run.table("t", shape); });
  }
  expect_refusal({}, [](auto& run) { run.sampler(run.table("t", {})); });
  expect_refusal({.workers = 2}, [](auto& run) {
    run.table("t", {.optimizer = run.id() == 0 ? sgd(0.1F) : sgd(0.2F)});
  });
}

TEST(SparseTables, Invalid_calls_are_rejected) {
  const auto table = [](hemiola::Run& run) { return run.table("t", {.optimizer = adagrad(1)}); };
  expect_refusal({}, [&](auto& run) { table(run).values(); });
  expect_refusal({}, [&](auto& run) { table(run).edit({1}); });
  expect_refusal({}, [&](auto& run) { table(run).push({1}, {1, 1}); });
  expect_refusal({}, [&](auto& run) { table(run).set_learning_rate(NAN); });
  expect_refusal({}, [&](auto& run) { run.table("t", {}).set_learning_rate(1); });
  expect_refusal(
      {.nodes = 2}, [&](auto& run) { table(run).push({1}, {INFINITY}); }, ErrorCode::diverged);
  expect_refusal({}, [&](hemiola::Run& run) {
    const TableId id = run.table("t", {.rows = 4, .optimizer = sgd(1)}).id();
    run.for_each_block({.blocks = {{.examples = 1}}}, [&](Block& block) {
      EXPECT_FALSE(block.parameters().direct(id));
      std::array<float*, 1> row{};
      block.parameters().rows(id, std::array{Key{1}}, Access::write, row);
    });
  });
}

// Trains a linear model of 2 MB on four nodes, and returns the scheme that the run has used.
std::string scheme_of_run(const std::string& memory_mb, const std::string& scheme = "auto") {
  const Job job =
      make_job({"model.kind=linear", "data.features=250000", "data.examples=2000", "train.epochs=1",
                "cluster.nodes=4", "sync.scheme=" + scheme, "cluster.memory_mb=" + memory_mb});
  const test::TempFolder folder;
  simulate(config_for(job, runtime::in_folder(folder)), training_program(job));
  return ModelReader(folder.path("run")).manifest().settings.at("sync.scheme");
}

TEST(AutomaticScheme, Chooses_distributed_tables_when_a_replica_does_not_fit_into_a_node) {
  EXPECT_EQ(scheme_of_run("16"), "merge");
  EXPECT_EQ(scheme_of_run("6"), "essp(3)");
  EXPECT_THROW(scheme_of_run("6", "merge"), Error);
}

}  // namespace
}  // namespace hemiola
