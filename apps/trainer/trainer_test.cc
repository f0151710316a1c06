#include "trainer/trainer.h"

#include <gtest/gtest.h>

#include <limits>
#include <thread>

#include "hemiola/events/json_text_for_test.h"
#include "hemiola/events/summary.h"
#include "hemiola/runtime/node/simulated_node.h"
#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/events/json_text.h"
#include "job/job_text.h"

namespace hemiola {
namespace {

using runtime::collect;
using runtime::expect_error;
using runtime::in_folder;
using runtime::saved_values;

// ---- What a job declares

Job small_job(std::initializer_list<std::string> overrides) {
  JobText text({"data.examples=2000"});
  for (const auto& o : overrides) text.set(o);
  return make_job(text);
}

void with_declarations(const Job& job, const LoadedTask& loaded,
                       const std::function<void(const runtime::Declarations&)>& use) {
  const runtime::NodeSetup setup = runtime::setup_of(config_for(job, runtime::silent()));
  runtime::SimulatedNode node(setup, [&](Run& run) { train(run, job, loaded); },
                              {runtime::simulated_cluster(setup.engine(), NodeId{0}, 1)});
  use(node.node().declared());
}

std::vector<TableOptions> table_options_of(const Job& job, const LoadedTask& loaded) {
  std::vector<TableOptions> options;
  with_declarations(job, loaded, [&](const auto& declared) { options = declared.table_options(); });
  return options;
}

uint64_t examples_of(const Task& task) {
  uint64_t sum = 0;
  for (const BlockSpec& b : task.plan(1).blocks) sum += b.examples;
  return sum;
}

TEST(TaskOfJob, Generated_data_become_a_task_of_the_requested_model) {
  for (const std::string generator : {"clicks", "sparse"}) {
    const Job job =
        small_job({"model.kind=linear", "data.features=500", "data.generator=" + generator});
    const LoadedTask loaded = load_task(job, run_sequentially);
    EXPECT_EQ(examples_of(*loaded.task), 1800u) << generator;
    EXPECT_NE(loaded.description.find("200 to test"), std::string::npos) << loaded.description;
  }
  const LoadedTask lasso =
      load_task(small_job({"model.kind=linear", "data.features=500", "data.true_weights=20",
                           "data.generator=lasso", "model.loss=squared"}),
                run_sequentially);
  EXPECT_NE(lasso.description.find("planted model's rmse"), std::string::npos);
  const LoadedTask mf = load_task(small_job({"data.users=50", "data.items=50"}), run_sequentially);
  EXPECT_EQ(examples_of(*mf.task), 1800u);
  EXPECT_EQ(mf.task->tables()[0].rows, 100u);
}

TEST(TaskOfJob, A_file_without_a_test_set_is_evaluated_on_itself) {
  const test::TempFolder folder;
  const std::string path = folder.write("ratings.txt", "1 1 5\n2 1 3\n2 2 4\n");
  const LoadedTask loaded = load_task(make_job({"data.train=" + path}), run_sequentially);
  EXPECT_EQ(examples_of(*loaded.task), 3u);
  EXPECT_GT(loaded.task->evaluation_parts(), 0u);
}

TEST(TaskOfJob, The_error_for_a_missing_file_names_its_path) {
  try {
    load_task(make_job({"data.train=/no/such"}), run_sequentially);
    FAIL();
  } catch (const Error& e) {
    EXPECT_NE(std::string(e.what()).find("/no/such"), std::string::npos);
  }
}

TEST(TaskOfJob, Tables_take_the_scheme_of_the_job_or_their_own) {
  const Job job = small_job({"sync.scheme=ssp(3)"});
  const LoadedTask loaded = load_task(job, run_sequentially);
  EXPECT_EQ(table_options_of(job, loaded)[0].staleness.name(), "ssp(3)");
  EXPECT_TRUE(table_options_of(job, loaded)[0].locks_rows);
  const Job own = small_job({"sync.scheme=ssp(3)", "sync.tables.factors=essp(1)"});
  EXPECT_EQ(table_options_of(own, loaded)[0].staleness.name(), "essp(1)");
  try {
    table_options_of(small_job({"sync.scheme=ssp(3)", "sync.tables.itmes=bsp"}), loaded);
    FAIL();
  } catch (const Error& e) {
    EXPECT_STREQ(e.what(),
                 "`sync.tables` names `itmes`, but the tables of model mf are: `factors`");
  }
}

TEST(TaskOfJob, Partitions_hold_each_row_once_with_its_initial_value) {
  for (const char* items : {"data.items=5", "data.items=203"}) {
    const Job job = small_job({"cluster.nodes=3", "data.users=101", items});
    const LoadedTask loaded = load_task(job, run_sequentially);
    const TableSpec spec = loaded.task->tables().at(0);
    std::vector<int> times(spec.rows);
    const auto check = [&](Key key, std::span<const float> row) {
      std::vector<float> initial(spec.row_length);
      initialise_row(spec, key, initial);
      EXPECT_EQ(std::vector(row.begin(), row.end()), initial);
      ++times.at(key.value);
    };
    for (uint32_t node = 0; node < 3; ++node) {
      const TableSet set({table_options_of(job, loaded)}, Place{NodeId{node}, 3, 1});
      ASSERT_TRUE(set.rotated());
      for (const PartitionView& owned : set.owned_partitions(TableId{0})) {
        for (uint32_t i = 0; i < owned.rows; ++i) check(owned.key(i), owned.row(i));
      }
    }
    EXPECT_EQ(times, std::vector(spec.rows, 1));
  }
}

TEST(TaskOfJob, Tables_take_the_placement_of_the_job_or_their_own) {
  const Job job = small_job({"sync.placement=nups(50)"});
  const LoadedTask loaded = load_task(job, run_sequentially);
  EXPECT_EQ(table_options_of(job, loaded)[0].placement.name(), "nups(50)");
  const Job own = small_job({"sync.placements.factors=intent"});
  EXPECT_EQ(table_options_of(own, loaded)[0].placement.name(), "intent");
  try {
    table_options_of(small_job({"sync.placements.x=intent"}), loaded);
    FAIL();
  } catch (const Error& e) {
    EXPECT_STREQ(e.what(),
                 "`sync.placements` names `x`, but the tables of model mf are: `factors`");
  }
}

TEST(TaskOfJob, The_sampling_rule_is_taken_from_the_job_and_the_sampler_is_declared) {
  const test::TempFolder folder;
  const std::string path = folder.write("train", "a\tlikes\tb\nb\tlikes\tc\nc\thates\td\n");
  const Job job = make_job({"data.kind=triples", "model.kind=kge", "model.dim=4",
                            "data.train=" + path, "sync.sampling=pool(4, 100)"});
  const LoadedTask loaded = load_task(job, run_sequentially);
  EXPECT_EQ(job.engine.config().sync.sampling->name(), "pool(4, 100)");
  with_declarations(job, loaded, [](const runtime::Declarations& declared) {
    ASSERT_EQ(declared.samplers().size(), 1u);
    EXPECT_EQ(declared.samplers()[0].count, 4u);
  });
}

TEST(TaskOfJob, Nodes_must_agree_on_training_settings_but_not_on_their_key_files) {
  const auto text = [](const JobText& job) {
    return runtime::shared_settings_text(make_job(job).engine.config());
  };
  const std::string before = text({});
  EXPECT_NE(text({"train.epochs=11"}), before);
  EXPECT_NE(before.find("train.epochs = 0\n"), std::string::npos);
}

// ---- The loop over epochs

// Row b counts how often block b was done.
class CountingTask : public Task {
 public:
  static constexpr uint32_t kBlocks = 5;

  std::vector<TableSpec> tables() const override { return {{"counts", kBlocks, 1, 1, {}}}; }
  BlockPlan plan(uint32_t) const override { return {std::vector<BlockSpec>(kBlocks, {10})}; }
  LossSum train(const Work& work, Parameters& params) const override {
    const auto [block, epoch, next, last] = work;
    if (on_train) on_train(block, epoch);
    const Key key{block};
    float* row = nullptr;
    params.rows(TableId{0}, {&key, 1}, Access::write, {&row, 1});
    *row += 1;
    params.step(10);
    return {loss * 10, 10};
  }
  uint32_t evaluation_parts() const override { return 3; }
  size_t metric_sums() const override { return 1; }
  void evaluate(uint32_t part, Parameters& params, std::span<double> sums) const override {
    if (errors.empty()) {
      sums[0] += part;
    } else if (part == 0) {
      const Key key{0};
      float* row = nullptr;
      params.rows(TableId{0}, {&key, 1}, Access::read, {&row, 1});
      sums[0] += errors.at(static_cast<size_t>(*row) - 1);
    }
  }
  std::vector<Metric> metrics(std::span<const double> sums) const override {
    return {{errors.empty() ? "parts" : "rmse", sums[0]}};
  }

  double loss = 0.5;
  std::function<void(uint32_t, uint32_t)> on_train;
  std::vector<double> errors;  // the rmse to report after each epoch
};

// A simulated job of one worker that trains a CountingTask.
struct Solo {
  Solo() {
    loaded.task = std::move(new_task);
    loaded.evaluated_on = "held-out data";
    collect(config, epochs), collect(config, finished), collect(config, saved);
  }

  void run(const JobText& settings) {
    const Job job = make_job(settings);
    simulate(config_for(job, config), [&](Run& worker) { train(worker, job, loaded); });
  }
  const Summary& summary() const { return *finished.at(0).summary; }

  std::unique_ptr<CountingTask> new_task = std::make_unique<CountingTask>();
  CountingTask& task = *new_task;
  LoadedTask loaded;  // takes ownership of `new_task`
  const test::TempFolder folder;
  Config config = in_folder(folder);
  std::vector<EpochFinished> epochs;
  std::vector<RunFinished> finished;
  std::vector<ModelSaved> saved;
};

TEST(Trainer, Every_block_is_done_once_in_every_epoch_and_the_model_is_saved) {
  Solo solo;
  solo.run({"train.epochs=3"});
  ASSERT_EQ(solo.saved.size(), 1u);
  EXPECT_EQ(solo.saved[0].folder, solo.folder.path("run/model"));
  EXPECT_EQ(saved_values(solo.folder, "counts"), std::vector<float>(CountingTask::kBlocks, 3));
}

TEST(Trainer, Every_epoch_is_recorded_with_its_loss_and_quality) {
  Solo solo;
  solo.run({"train.epochs=2"});
  ASSERT_EQ(solo.epochs.size(), 2u);
  const EpochRecord& second = solo.epochs[1].record;
  EXPECT_EQ(second.epoch, 2u);
  EXPECT_EQ(second.loss, 0.5);
  EXPECT_EQ(second.samples, 50u);
  ASSERT_EQ(second.metrics.size(), 1u);
  EXPECT_EQ(second.metrics[0].value, 0 + 1 + 2);
  EXPECT_EQ(solo.summary().totals.samples, 100u);
}

TEST(Trainer, The_model_is_evaluated_as_often_as_was_asked_and_at_the_end) {
  Solo solo;
  solo.run({"train.epochs=5", "train.evaluate_every=2"});
  std::vector<bool> evaluated;
  for (const EpochFinished& e : solo.epochs) evaluated.push_back(!e.record.metrics.empty());
  EXPECT_EQ(evaluated, (std::vector<bool>{false, true, false, true, true}));
}

// The steps are made to last many seconds, so that the microseconds that the simulator charges for
// every call are negligible.
TEST(Trainer, Time_is_divided_into_computing_and_stalls) {
  Solo solo;
  solo.config.simulation.ns_per_example = 1e10;
  solo.config.faults = {.stall_chance = 1, .stall_seconds = 50};
  solo.run({"train.epochs=2"});
  const RunTotals& totals = solo.summary().totals;
  EXPECT_NEAR(totals.time.compute, 1000, 1e-3);
  EXPECT_NEAR(totals.time.idle, 500, 1e-3);
  EXPECT_NEAR(totals.ns_per_example, 1e10, 1e3);
  EXPECT_NEAR(solo.epochs.at(0).record.seconds, 750, 1e-3);
}

TEST(Trainer, Progress_events_report_the_completed_share_of_the_epoch_and_the_loss) {
  Solo solo;
  std::vector<Progress> progress;
  collect(solo.config, progress);
  const Job job = make_job({"train.epochs=1"});
  int blocks = 0;
  simulate(config_for(job, solo.config), [&](hemiola::Run& run) {
    // Progress events are rate-limited by the wall clock.
    solo.task.on_train = [&](uint32_t, uint32_t) {
      for (++blocks; blocks <= 2 && !run.events().wants_progress();) std::this_thread::yield();
    };
    train(run, job, solo.loaded);
  });
  ASSERT_GE(progress.size(), 2u);
  EXPECT_NEAR(progress[1].state.epoch_share, 0.4, 1e-9);
  EXPECT_EQ(progress[1].state.loss, 0.5);
}

TEST(Trainer, An_exception_in_a_task_ends_the_job_with_its_message) {
  Solo solo;
  solo.task.on_train = [](uint32_t, uint32_t epoch) {
    if (epoch == 1) throw Error("the glass is broken");
  };
  expect_error("the glass is broken", [&] { solo.run({"train.epochs=3"}); });
  EXPECT_EQ(solo.epochs.size(), 1u);
}

TEST(Trainer, A_run_that_stops_early_keeps_the_best_model) {
  Solo solo;
  solo.task.errors = {3, 2, 1};
  solo.task.errors.resize(33, 1.5);  // with so few examples it waits 30 epochs for a better model
  solo.run({});
  EXPECT_EQ(solo.epochs.size(), 33u);
  EXPECT_FALSE(solo.summary().totals.ended_early);
  EXPECT_EQ(saved_values(solo.folder, "counts")[0], 3);
}

TEST(Trainer, A_model_that_cannot_be_saved_fails_the_job_but_the_result_is_reported) {
  Solo solo;
  solo.task.on_train = [&](uint32_t, uint32_t) { solo.folder.write("run/model", "no folder"); };
  expect_error("the model was not saved", [&] { solo.run({"train.epochs=1"}); });
  EXPECT_TRUE(solo.folder.has("run/summary.json"));
  EXPECT_TRUE(solo.saved.empty());
}

TEST(Trainer, A_loss_that_is_not_finite_fails_the_job_and_names_the_learning_rate) {
  Solo solo;
  solo.task.loss = std::numeric_limits<double>::infinity();
  expect_error("train.learning_rate", [&] { solo.run({"train.epochs=3"}); });
}

// ---- Whole jobs

std::map<std::string, double> summary_in(const test::TempFolder& folder) {
  return numbers_in_json(folder.read("run/summary.json"));
}

TEST(RealTraining, A_job_of_one_node_runs_without_an_address) {
  for (const char* workers : {"cluster.workers=1", "cluster.workers=2"}) {
    const Job job = make_job(
        {"data.examples=20000", "data.users=200", "data.items=100", "train.epochs=2", workers});
    const test::TempFolder folder;
    run(config_for(job, in_folder(folder, {.handles_signals = false})), training_program(job));
    const auto numbers = summary_in(folder);
    EXPECT_EQ(numbers.at("samples"), 36'000);
    EXPECT_EQ(numbers.at("bytes_sent"), 0);
    EXPECT_LT(numbers.at("final/metrics/rmse"), 1.2);
  }
}

struct Trained {
  std::string error;
  std::map<std::string, double> numbers = {};
};

Trained simulated(std::initializer_list<std::string> overrides, Config config = {}) {
  JobText text({"data.examples=20000", "data.users=200", "data.items=100", "train.epochs=3",
                "model.dim=4", "cluster.nodes=3"});
  for (const auto& o : overrides) text.set(o);
  const Job job = make_job(text);
  const test::TempFolder folder;
  config = config_for(job, in_folder(folder, config));
  config.simulation.checkpoints = false;
  try {
    simulate(config, training_program(job));
  } catch (const std::exception& error) {
    return {error.what()};
  }
  return {"", summary_in(folder)};
}

TEST(SimulatedTraining, Every_scheme_reaches_the_quality_of_one_node) {
  const double alone = simulated({"cluster.nodes=1"}).numbers.at("final/metrics/rmse");
  for (const std::string scheme : {"bsp", "bsp strict", "ssp(3)", "essp(3)", "async"}) {
    const Trained run = simulated({"sync.scheme=" + scheme});
    ASSERT_EQ(run.error, "") << scheme;
    EXPECT_NEAR(run.numbers.at("final/metrics/rmse"), alone, 0.05 * alone) << scheme;
    EXPECT_EQ(run.numbers.at("samples"), 3 * 18'000) << scheme;
    EXPECT_GT(run.numbers.at("bytes_sent"), 0) << scheme;
  }
}

TEST(SimulatedTraining, The_same_seed_gives_the_same_run) {
  const auto without_load = [](std::map<std::string, double> numbers) {
    numbers.erase("load_seconds");
    return numbers;
  };
  const auto once = without_load(simulated({"sync.scheme=essp(2)"}).numbers);
  EXPECT_EQ(without_load(simulated({"sync.scheme=essp(2)"}).numbers), once);
  EXPECT_NE(without_load(simulated({"sync.scheme=essp(2)", "job.seed=2"}).numbers), once);
}

TEST(SimulatedTraining, Stragglers_cost_less_when_reads_may_be_stale) {
  Config config;
  config.faults = {.stall_chance = 0.1, .stall_seconds = 0.05};
  const auto seconds = [&](const std::string& scheme) {
    return simulated({"sync.scheme=" + scheme, "train.batch_size=500", "train.epochs=6"}, config)
        .numbers.at("seconds");
  };
  const double bsp = seconds("bsp");
  EXPECT_LT(seconds("ssp(8)"), 0.9 * bsp);
  EXPECT_LT(seconds("essp(8)"), 0.9 * bsp);
}

TEST(SimulatedTraining, A_job_survives_a_worker_that_throws_if_enough_nodes_remain) {
  for (const uint32_t node : {0U, 2U}) {
    Config config;
    config.faults = {.throwing_node = node, .throwing_step = 3};
    const Trained run = simulated({"sync.scheme=bsp"}, config);
    ASSERT_EQ(run.error, "");
    EXPECT_EQ(run.numbers.at("survived/nodes_lost"), 1);
    EXPECT_NE(simulated({"sync.scheme=bsp", "cluster.min_nodes=3"}, config).error, "");
  }
}

TEST(SimulatedTraining, Killing_a_node_during_startup_makes_no_other_node_fail) {
  for (uint32_t node = 0; node < 3; ++node) {
    for (int us = 0; us <= 2400; us += 150) {
      Config config;
      config.simulation.kills = {{node, us * 1e-6}};
      const std::string error =
          simulated({"data.examples=2000", "cluster.min_nodes=2"}, config).error;
      EXPECT_EQ(error, "") << "node " << node << " at " << us << " us";
    }
  }
}

TEST(SimulatedTraining, A_speed_for_a_node_that_does_not_exist_is_rejected) {
  Config config;
  config.simulation.speeds = {1, 1, 1, 1, 1, 1, 1, 0.5};
  EXPECT_EQ(simulated({}, config).error, "--slow-node names node 7, but the nodes are 0 to 2");
}

}  // namespace
}  // namespace hemiola
