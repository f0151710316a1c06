// A job's result is a finite model on disk, trained on the same data by all nodes, or an error.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "hemiola/runtime/programs_for_test.h"
#include "hemiola/unstable/core/text/json.h"

namespace hemiola::runtime {
namespace {

// Each step adds the mean of its data to a weight.
struct Adding {
  void operator()(Run& run) const {
    float weight = 0;
    const auto bytes = std::as_writable_bytes(std::span(&weight, 1));
    ExactModel model{.tensors = {{"weight", 1}},
                     .save = [&] { return std::vector<std::span<const std::byte>>{bytes}; },
                     .load = [&](auto saved) { std::ranges::copy(saved, bytes.begin()); },
                     .averaged = {{&weight, 1}}};
    if (checks_weight)
      model.find_non_finite = [&] { return std::isfinite(weight) ? "" : "weight"; };
    ExactSteps exact = run.exact_steps(model);
    for ([[maybe_unused]] const int epoch : run.epochs(epochs)) {
      for ([[maybe_unused]] const uint64_t step : exact.steps(steps, data)) {
        const float gradient = exact.steps_done() + 1 == nan_in_step ? NAN : datum;
        for ([[maybe_unused]] const uint32_t index : exact.micro_batches(6)) {
          exact.contribute({.tensors = {{&gradient, 1}}, .examples = 10});
        }
        weight += exact.is_local() ? gradient : exact.result(0)[0];
      }
    }
    if (at_end) at_end(run, weight);
    run.finish();
  }

  int epochs = 4;
  uint64_t steps = 20;
  std::string data = "ones";
  float datum = 1;
  uint64_t nan_in_step = 0;
  bool checks_weight = false;
  std::function<void(Run&, float& weight)> at_end = {};
};

void expect_trained(Run& run, float& weight) {
  run.barrier();
  EXPECT_NEAR(weight, 80, run.averages() ? 10 : 0);
}

TEST(Divergence, The_job_ends_in_the_step_that_it_names_and_its_checkpoint_stays_usable) {
  for (const char* scheme : {"", "gossip", "diloco"}) {
    for (const bool checks_weight : {false, true}) {
      const test::TempFolder folder;
      const Config config = in_folder(
          folder, {.nodes = 2, .scheme = scheme, .settings = {"checkpoint.every=1 epoch"}});
      expect_error("after step 25,", [&] {
        simulate(config, Adding{.nan_in_step = 25, .checks_weight = checks_weight});
      });
      simulate(resuming(config), Adding{.nan_in_step = 5, .checks_weight = true});
    }
  }
}

TEST(Divergence, A_weight_that_is_spoilt_between_steps_reaches_no_file_and_fails_the_job) {
  const std::vector<std::function<void(hemiola::Run&)>> endings = {
      [](auto&) {}, [](auto& run) { run.checkpoint(); },
      [](auto& run) { run.once([] { ADD_FAILURE(); }); }};
  for (const auto& ending : endings) {
    const test::TempFolder folder;
    const Adding spoiling{.checks_weight = true, .at_end = [&](hemiola::Run& run, float& weight) {
                            weight = INFINITY;
                            ending(run);
                          }};
    for (const Config& config : {silent({.nodes = 2}), in_folder(folder, {.nodes = 2})}) {
      expect_error(ErrorCode::diverged, [&] { simulate(config, spoiling); });
    }
    simulate(resuming(in_folder(folder)), Adding{.at_end = expect_trained});
  }
}

TEST(LastCheckpoint, A_job_that_cannot_write_it_neither_finishes_nor_counts_as_stopped) {
  for (const bool stops : {false, true}) {
    const test::TempFolder folder;
    std::stop_source stop;
    Config config = in_folder(folder, {.nodes = 2, .simulation = {.ns_per_example = 1e6}});
    config.stop = stop.get_token();
    config.listener = [&](const RunEvent& event) {
      if (!std::holds_alternative<EpochFinished>(event)) return;
      std::filesystem::remove_all(folder.path("run/checkpoints"));
      folder.write("run/checkpoints", "a file in the place of the folder");
      if (stops) stop.request_stop();
    };
    expect_error("the last checkpoint", [&] { simulate(config, Adding{}); });
    if (stops)
      expect_error("the last checkpoint", [&] {
        std::filesystem::remove_all(folder.path("run"));
        config.stop = (stop = {}).get_token();
        simulate(config, Counting{.epochs = 20});
      });
  }
}

TEST(Once, An_action_is_repeated_while_the_disk_is_full_until_the_patience_ends) {
  int failures_left = 3;
  const Adding saving{.at_end = [&](hemiola::Run& run, float&) {
    run.once([&] {
      if (failures_left-- > 0) throw Error("no room", ErrorCode::disk_full);
    });
  }};
  const Config config = silent({.nodes = 2, .settings = {"cluster.patience_s=20"}});
  simulate(config, saving);
  EXPECT_EQ(failures_left, -1);
  failures_left = 100;
  expect_error(ErrorCode::disk_full, [&] { simulate(config, saving); });
}

using ProgramCode = std::function<void(Run&)>;

// Replaces a node of three by a process that runs `odd`, at many moments of the job. That process
// must be admitted and then be lost again, and the job must finish.
void expect_only_newcomer_fails(const char* scheme, const ProgramCode& usual,
                                const ProgramCode& odd) {
  for (uint32_t moment = 0; moment < 40 && !testing::Test::HasFailure();
       moment += test::all_seeds() ? 1 : 4) {
    SCOPED_TRACE(std::string(scheme) + ", moment " + std::to_string(moment));
    Config config = silent({.nodes = 3, .scheme = scheme, .simulation = {.ns_per_example = 1e6}});
    config.simulation.kills = {{moment % 3, 0.1}};
    config.simulation.restarts = {{moment % 3, 0.15 + 0.017 * moment}};
    int processes = 0;
    const Result result = simulate(config, [&](Run& run) { (++processes > 3 ? odd : usual)(run); });
    EXPECT_EQ(result.nodes_joined, 1U);
    EXPECT_EQ(result.nodes_lost, 2U);
  }
}

const std::vector<Adding> kOddSteps = {{.data = "others", .datum = 1e6},
                                       {.steps = 21, .datum = 1e6},
                                       {.steps = 3, .datum = 1e6},
                                       {.epochs = 5, .datum = 1e6},
                                       {.epochs = 1, .datum = 1e6}};

TEST(OtherData, Initial_nodes_that_differ_end_the_job) {
  for (const char* scheme : {"", "gossip"}) {
    for (const Adding& odd : kOddSteps) {
      expect_error(ErrorCode::invalid_input, [&] {
        simulate(silent({.nodes = 3, .scheme = scheme}),
                 [&](hemiola::Run& run) { (run.id() == 2 ? odd : Adding{})(run); });
      });
    }
  }
}

TEST(OtherData, A_newcomer_with_other_steps_fails_alone_and_changes_nothing) {
  for (const char* scheme : {"", "gossip"}) {
    for (const Adding& odd : kOddSteps) {
      expect_only_newcomer_fails(scheme, Adding{.at_end = expect_trained}, odd);
    }
  }
}

// Each block adds `datum` to a row.
struct Pushing {
  void operator()(Run& run) const {
    const Table table = run.table("sum", {.rows = 1, .exactly_once = exact});
    for ([[maybe_unused]] const int epoch : run.epochs(epochs)) {
      for ([[maybe_unused]] const Examples block : run.blocks(examples, 50))
        table.push({0}, {datum});
    }
    // A table that is not exact may count the blocks of the killed node twice.
    run.once([&] { EXPECT_NEAR(table.values()[0], 80, exact ? 0 : 4); });
  }

  bool exact = false;
  int epochs = 10;
  size_t examples = 400;
  float datum = 1;
};

TEST(OtherData, A_newcomer_with_other_blocks_fails_alone_and_changes_nothing) {
  for (const bool exact : {false, true}) {
    for (const Pushing& odd : {Pushing{exact, 10, 399, 1e6}, Pushing{exact, 10, 500, 1e6},
                               Pushing{exact, 11}, Pushing{exact, 1}}) {
      expect_only_newcomer_fails("async", Pushing{exact}, odd);
    }
  }
}

// 60 steps of 60 examples without epochs(). The loss of a step is its number, from 0.
struct Stepping {
  void operator()(Run& run) const {
    float weight = 0;
    const auto bytes = std::as_writable_bytes(std::span(&weight, 1));
    ExactSteps exact =
        run.exact_steps({.tensors = {{"weight", 1}},
                         .save = [&] { return std::vector<std::span<const std::byte>>{bytes}; },
                         .load = [&](auto saved) { std::ranges::copy(saved, bytes.begin()); },
                         .averaged = {{&weight, 1}}});
    for (const uint64_t step : exact.steps(60)) {
      const auto number = static_cast<double>(step);
      if (is_framework && step % 20 == 0) exact.end_epoch();
      for ([[maybe_unused]] const uint32_t index : exact.micro_batches(6))
        exact.contribute({.tensors = {{&weight, 1}}, .examples = 10, .values = {number}});
      if (is_framework && step % 10 == 9) exact.add_metrics({{"score", number}});
      if (!is_framework && (step == 19 || step == 39)) run.log({{"score", number}});
      if (stop && step == 29) stop->request_stop();
    }
    if (!is_framework) run.log({{"score", 59}});
    run.finish();
  }

  bool is_framework = false;
  std::stop_source* stop = nullptr;
};

Json summary_in(const test::TempFolder& folder) {
  return parse_json(folder.read("run/summary.json"), "the summary");
}

void expect_three_records(const test::TempFolder& folder) {
  const Json summary = summary_in(folder);
  EXPECT_EQ(summary.find("samples")->number(), 3600);
  const Json::Array& records = *summary.find("epochs")->array();
  ASSERT_EQ(records.size(), 3u);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(records[i].find("epoch")->number(), i + 1);
    EXPECT_EQ(records[i].find("samples")->number(), 1200);
    EXPECT_NEAR(*records[i].find("loss")->number(), 20.0 * i + 9.5, 1e-6);
    EXPECT_EQ(records[i].find("metrics")->find("score")->number(), 20 * i + 19);
  }
  EXPECT_EQ(std::ranges::count(folder.read("run/metrics.jsonl"), '\n'), 3);
}

TEST(WithoutEpochs, The_results_count_each_step_once_whichever_node_fails) {
  for (const bool is_framework : {false, true}) {
    for_each_kill({""}, seeds_each(), 0.7, [=](Config config) {
      const test::TempFolder folder;
      config.workers = 1;
      config.simulation.ns_per_example = 3e5 * config.nodes;
      simulate(in_folder(folder, config), Stepping{is_framework});
      expect_three_records(folder);
    });
  }
}

TEST(WithoutEpochs, A_stopped_job_reports_its_steps_so_far_and_a_resumed_one_all) {
  for (const auto& [scheme, is_framework] : {std::pair("", false), {"", true}, {"gossip", true}}) {
    const test::TempFolder folder;
    std::stop_source stop;
    Config config = in_folder(folder, {.nodes = 3, .scheme = scheme});
    config.simulation.ns_per_example = 1e6;
    Config stopping = config;
    stopping.stop = stop.get_token();
    expect_error(ErrorCode::interrupted,
                 [&, framework = is_framework] { simulate(stopping, Stepping{framework, &stop}); });
    const double samples = *summary_in(folder).find("samples")->number();
    EXPECT_TRUE(samples >= 1800 && samples < 3600) << samples;
    config.nodes = 2;
    simulate(resuming(config), Stepping{is_framework});
    expect_three_records(folder);
  }
}

}  // namespace
}  // namespace hemiola::runtime
