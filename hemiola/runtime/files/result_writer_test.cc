#include <gtest/gtest.h>

#include <numeric>

#include "hemiola/io/file_size_limit_for_test.h"
#include "hemiola/runtime/programs_for_test.h"

namespace hemiola::runtime {
namespace {

TEST(ResultWriter, A_model_from_the_middle_of_an_epoch_is_not_taken_for_the_one_that_was_kept) {
  const test::TempFolder first, second;
  const auto run_until_stopped = [](Config job) {
    std::stop_source stop;
    job.stop = stop.get_token();
    job.simulation.ns_per_example = 1e7;
    expect_error(ErrorCode::interrupted, [&] {
      simulate(job, [&](hemiola::Run& run) {
        const Table table = run.table("t", {.rows = 1});
        for (const int epoch : run.epochs(2)) {
          for ([[maybe_unused]] const Examples block : run.blocks(200, 1)) {
            table.push({0}, {1});
            run.step(1);
            if (epoch == 1) stop.request_stop();
          }
          run.save();
        }
      });
    });
  };
  run_until_stopped(in_folder(first));
  EXPECT_EQ(saved_values(first, "t").at(0), 200);
  Config moved = in_folder(second);  // which lacks the model that was kept
  moved.resume = in_folder(first).folder;
  run_until_stopped(moved);
  const float in_second_epoch = saved_values(second, "t").at(0);
  EXPECT_GT(in_second_epoch, 200);
  run_until_stopped(resuming(in_folder(second)));
  EXPECT_GT(saved_values(second, "t").at(0), in_second_epoch);
}

// Each epoch adds 1 to every row, and the only metric is the sum of all rows.
void train_and_evaluate(hemiola::Run& run, bool saves_each_epoch) {
  constexpr uint32_t kRows = 12;
  const Table table = run.table("t", {.rows = kRows});
  const Evaluation evaluation{
      .parts = kRows,
      .evaluate =
          [](uint32_t part, Parameters& rows, std::span<double> sums) {
            float* row = nullptr;
            rows.rows(TableId{0}, std::vector{Key{part}}, Access::read, {&row, 1});
            sums[0] += *row;
          },
      .metrics =
          [](std::span<const double> sums) { return std::vector<Metric>{{"sum", sums[0]}}; }};
  run.describe({.final_evaluation = evaluation});
  for ([[maybe_unused]] const int epoch : run.epochs(2)) {
    for (const Examples block : run.blocks(kRows, 1)) table.push(block, {1});
    run.log(run.evaluate(evaluation));
    if (saves_each_epoch) run.save();
  }
}

TEST(ResultWriter, The_reported_metrics_are_those_of_the_saved_model_whenever_rows_are_lost) {
  for (const bool saves_each_epoch : {false, true}) {
    const auto program = [=](hemiola::Run& run) { train_and_evaluate(run, saves_each_epoch); };
    const Config job{.nodes = 3, .settings = {"sync.copies=1", "cluster.allow_row_reset=true"}};
    const double duration = simulate(silent(job), program).seconds;
    for (double kill_at = duration / 2; kill_at < 1.5 * duration; kill_at += duration / 60) {
      SCOPED_TRACE(testing::Message() << "saves: " << saves_each_epoch << ", kill at " << kill_at);
      const test::TempFolder folder;
      Config config = in_folder(folder, job);
      config.simulation.checkpoints = false;
      config.simulation.kills = {{1, kill_at}};
      std::vector<RunFinished> results;
      collect(config, results);
      simulate(config, program);
      const std::vector<float> saved = saved_values(folder, "t");
      ASSERT_EQ(results.back().metrics.at(0).value, std::reduce(saved.begin(), saved.end()));
    }
  }
}

TEST(ResultWriter, A_model_is_saved_as_it_is_if_rows_were_lost_some_time_before) {
  const test::TempFolder folder;
  Config config = in_folder(
      folder, {.nodes = 3, .settings = {"sync.copies=1", "cluster.allow_row_reset=true"}});
  config.simulation.kills = {{2, 1.5}};
  std::vector<float> values;
  simulate(config, [&](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 6});
    for (int round = 0; round < 2; ++round) {
      run.spend(1);
      table.push({0, 1, 2, 3, 4, 5}, {1, 1, 1, 1, 1, 1});
      run.save();
    }
    run.once([&] { values = table.values(); });
  });
  EXPECT_EQ(saved_values(folder, "t"), values);
}

TEST(ResultWriter, A_cancelled_simulation_saves_nothing) {
  const test::TempFolder folder;
  std::stop_source cancel;
  const Counting counting{.after_step = [&](auto&, int) { cancel.request_stop(); }};
  const Config config = in_folder(folder, {.nodes = 2, .cancel = cancel.get_token()});
  expect_error(ErrorCode::job_failed, [&] { simulate(config, counting); });
  EXPECT_FALSE(folder.has("run/summary.json") || folder.has("run/model") ||
               folder.has("run/checkpoints"));
}

TEST(ResultWriter, Finish_keeps_the_model_of_the_last_save_whichever_node_fails) {
  for_each_kill({"ssp(3)"}, seeds_each(), 0.5, [](const Config& job) {
    const test::TempFolder folder;
    Config config = in_folder(folder, job);
    config.simulation.checkpoints = false;
    simulate(config, [](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 9, .exactly_once = true});
      for (const int epoch : run.epochs(4)) {
        for (const Examples block : run.blocks(360, 40)) table.push({block[0] / 40}, {1});
        if (epoch < 2) run.save();
      }
    });
    EXPECT_EQ(saved_values(folder, "t"), std::vector<float>(9, 2));
  });
}

TEST(ResultWriter, Finish_keeps_a_model_that_was_saved_outside_of_epochs) {
  for (const int nodes : {1, 2}) {
    const test::TempFolder folder;
    simulate(in_folder(folder, {.nodes = nodes}), [](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      table.push({0}, {1});
      run.save();
      table.push({0}, {10});
    });
    EXPECT_EQ(saved_values(folder, "t").at(0), nodes);
  }
}

TEST(ResultWriter, More_epochs_keep_the_saved_model_and_a_run_without_that_model_warns) {
  const auto with_epochs = [](int epochs) {
    return [epochs](hemiola::Run& run) {
      const Table table = run.table("t", {.rows = 1});
      for (const int epoch : run.epochs(epochs)) {
        table.push({0}, {1});
        if (epoch == 0) run.save();
      }
    };
  };
  const test::TempFolder folder;
  simulate(in_folder(folder), with_epochs(2));
  EXPECT_EQ(count_warnings(resuming(in_folder(folder)), with_epochs(4)), 0U);
  EXPECT_EQ(saved_values(folder, "t").at(0), 1);

  const test::TempFolder other_folder;
  Config elsewhere = in_folder(other_folder);
  elsewhere.resume = in_folder(folder).folder;
  EXPECT_EQ(count_warnings(elsewhere, with_epochs(5)), 1U);
  EXPECT_EQ(saved_values(other_folder, "t").at(0), 5);
}

TEST(ResultWriter, A_save_that_fails_causes_a_warning) {
  const test::TempFolder folder;
  const auto work = [&](hemiola::Run& run) {
    run.table("t", {.rows = 1});
    folder.write("run/model", "a file in the place of the folder");
    run.save();
    std::filesystem::remove(folder.path("run/model"));
  };
  // The second warning says that finish() has saved the last model instead.
  EXPECT_EQ(count_warnings(in_folder(folder), work), 2U);
}

TEST(ResultWriter,
     Finish_does_not_keep_an_earlier_model_in_place_of_one_that_could_not_be_written) {
  const test::TempFolder folder;
  simulate(in_folder(folder), [](hemiola::Run& run) {
    const Table table = run.table("t", {.rows = 100'000});
    table.push({0}, {1});
    run.save();
    table.push({0}, {10});
    const test::FileSizeLimit full_disk(100'000);
    run.save();
  });
  EXPECT_EQ(saved_values(folder, "t").at(0), 11);
}

TEST(ResultWriter,
     A_model_from_before_a_resume_does_not_stand_in_for_one_that_could_not_be_written) {
  const test::TempFolder folder;
  const auto work = [](hemiola::Run& run, bool is_resumed) {
    const Table table = run.table("t", {.rows = 100'000});
    for ([[maybe_unused]] const int epoch : run.epochs(1)) table.push({0}, {1});
    table.push({0}, {is_resumed ? 200.0F : 100.0F});  // repeated training may end differently
    std::optional<test::FileSizeLimit> full_disk;
    if (is_resumed) full_disk.emplace(100'000);
    run.save();
    if (!is_resumed) throw Error("a crash");
    table.push({0}, {10});
  };
  EXPECT_THROW(simulate(in_folder(folder), [&](hemiola::Run& run) { work(run, false); }), Error);
  simulate(resuming(in_folder(folder)), [&](hemiola::Run& run) { work(run, true); });
  EXPECT_EQ(saved_values(folder, "t").at(0), 211);
}

}  // namespace
}  // namespace hemiola::runtime
