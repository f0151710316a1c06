// A job's result is a finite model on disk, trained on the same data by all nodes, or an error.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "hemiola/runtime/programs_for_test.h"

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
      for ([[maybe_unused]] const uint64_t step : exact.steps(steps)) {
        const float gradient = exact.steps_done() + 1 == nan_in_step ? NAN : datum;
        for ([[maybe_unused]] const uint32_t index : exact.micro_batches(6)) {
          exact.contribute({.tensors = {{&gradient, 1}}, .examples = 10});
        }
        if (exact.is_up_to_date()) weight += exact.is_local() ? gradient : exact.result(0)[0];
      }
    }
    if (at_end) at_end(run, weight);
    run.finish();
  }

  int epochs = 4;
  uint64_t steps = 20;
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

}  // namespace
}  // namespace hemiola::runtime
