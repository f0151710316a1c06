#include "cli/runs.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"
#include "hemiola/unstable/storage/run_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

class Runs : public testing::Test {
 protected:
  Runs() : previous_directory_(fs::current_path()) { fs::current_path(folder_.path("")); }
  ~Runs() override { fs::current_path(previous_directory_); }

  static RunFolder create_run(const std::string& runs, const std::string& metrics) {
    RunFolder run = RunFolder::next(runs);
    std::ofstream(run.path() + "/metrics.jsonl") << metrics;
    return run;
  }
  static std::string output_of(const RunsOptions& options = {}) {
    std::ostringstream out;
    runs(options, out);
    return out.str();
  }

  const test::TempFolder folder_;
  const fs::path previous_directory_;
};

TEST_F(Runs, Each_run_is_listed_with_its_size_and_its_result) {
  EXPECT_EQ(output_of(), "");
  folder_.write("data", "");
  create_run("runs/a", R"({"epoch": 3, "loss": 0.25, "metrics": {"rmse": 0.5}})");
  std::ofstream("runs/a/1/summary.json") << "{}";
  create_run("runs/a/sim", R"({"epoch": 1, "loss": 1, "metrics": {}})");
  const RunFolder alive = create_run("runs/a", "");
  EXPECT_EQ(output_of(),
            "a/2       0 B  running, no epoch yet\n"
            "a/1      54 B  epoch 3: loss 0.25, rmse 0.5\n"
            "a/sim/1  38 B  unfinished, epoch 1: loss 1\n");
}

TEST_F(Runs, A_program_that_logs_no_loss_is_listed_without_one) {
  create_run("runs/a", R"({"epoch": 3, "loss": 0, "metrics": {"auc": 0.5}})");
  create_run("runs/b", R"({"epoch": 2, "loss": 0, "metrics": {}})");
  EXPECT_EQ(output_of(),
            "a/1  48 B  unfinished, epoch 3: auc 0.5\n"
            "b/1  38 B  unfinished, epoch 2\n");
}

TEST_F(Runs, A_damaged_metrics_line_is_noted_and_the_run_is_still_listed) {
  create_run("runs/a", "{\"epoch\": 1, \"loss\": 1}\n{\"epoch\": 2, \"lo");
  create_run("runs/a", "{\"epo");
  EXPECT_EQ(output_of(),
            "a/2   5 B  unfinished, no epoch yet; a line of metrics.jsonl is damaged\n"
            "a/1  40 B  unfinished, epoch 1: loss 1; a line of metrics.jsonl is damaged\n");
}

TEST_F(Runs, A_run_is_deleted_only_when_it_is_named_in_full) {
  create_run("runs/a", "{}");
  create_run("runs/a", "{}");
  EXPECT_THROW(output_of({{"a"}}), Error);
  EXPECT_THROW(output_of({{"b"}}), Error);
  EXPECT_EQ(output_of({{"a/1"}}), "deleted runs/a/1: 2 B\n");
  EXPECT_FALSE(folder_.has("runs/a/1"));
  EXPECT_TRUE(folder_.has("runs/a/2"));
  EXPECT_EQ(output_of({{"a/latest"}}), "deleted runs/a/2: 2 B\n");
}

TEST_F(Runs, Cached_data_are_listed_and_can_be_deleted) {
  fs::create_directories("runs/.packed/x");
  folder_.write("runs/.packed/x/a", "123");
  EXPECT_EQ(output_of(), ".packed  3 B  cached copies of data, rebuilt when needed\n");
  EXPECT_EQ(output_of({{".packed"}}), "deleted runs/.packed: 3 B\n");
  EXPECT_EQ(output_of(), "");
}

TEST_F(Runs, A_run_in_the_old_folder_layout_is_listed_and_deleted_by_its_job_name) {
  create_run("runs/a", R"({"epoch": 1, "loss": 1, "metrics": {}})");
  folder_.write("runs/a/summary.json", R"({"ns_per_example": 7})");
  EXPECT_EQ(output_of(), "a/1  38 B  unfinished, epoch 1: loss 1\na    21 B  no epoch recorded\n");
  EXPECT_EQ(output_of({{"a"}}), "deleted runs/a: 21 B\n");
  EXPECT_EQ(output_of(), "a/1  38 B  unfinished, epoch 1: loss 1\n");
}

TEST_F(Runs, A_stopped_run_is_listed_with_the_metrics_of_its_saved_model) {
  create_run("runs/a", R"({"epoch": 3, "loss": null, "metrics": {"rmse": 0.5}})");
  std::ofstream("runs/a/1/summary.json")
      << R"({"ended_early": true, "final": {"metrics": {"rmse": 0.25}}})";
  EXPECT_TRUE(output_of().ends_with("  stopped, epoch 3: loss nan, rmse 0.25\n")) << output_of();
}

TEST_F(Runs, A_metric_that_is_not_finite_is_listed) {
  create_run("runs/a", R"({"epoch": 3, "loss": 1, "metrics": {"rmse": null, "mae": 0.5}})");
  EXPECT_TRUE(output_of().ends_with("epoch 3: loss 1, rmse nan, mae 0.5\n")) << output_of();
}

}  // namespace
}  // namespace hemiola
