#include "cli/runs.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <sstream>

#include "hemiola/core/check.h"
#include "hemiola/io/temp_folder.h"
#include "hemiola/storage/run_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

// A folder to work in, with runs in it.
class Runs : public testing::Test {
 protected:
  Runs() : before_(fs::current_path()) { fs::current_path(folder_.path("")); }
  ~Runs() override { fs::current_path(before_); }

  static RunFolder begin(const std::string& runs, const std::string& epochs) {
    RunFolder run = RunFolder::next(runs);
    std::ofstream(run.path() + "/metrics.jsonl") << epochs;
    return run;
  }
  static std::string said(const RunsOptions& options = {}) {
    std::ostringstream out;
    runs(options, out);
    return out.str();
  }

  const test::TempFolder folder_;
  const fs::path before_;
};

TEST_F(Runs, Each_is_listed_with_its_size_and_its_result) {
  EXPECT_EQ(said(), "");
  folder_.write("data", "");
  begin("runs/a", R"({"epoch": 3, "loss": 0.25, "metrics": {"rmse": 0.5}})");
  std::ofstream("runs/a/1/summary.json") << "{}";
  begin("runs/a/sim", R"({"epoch": 1, "loss": 1, "metrics": {}})");
  const RunFolder alive = begin("runs/a", "");
  EXPECT_EQ(said(),
            "a/2       9 B  alive, no epoch yet\n"
            "a/1      63 B  epoch 3: loss 0.25, rmse 0.5\n"
            "a/sim/1  47 B  stopped, epoch 1: loss 1\n");
}

TEST_F(Runs, A_damaged_line_costs_a_word_and_not_the_list) {
  begin("runs/a", "{\"epoch\": 1, \"loss\": 1}\n{\"epoch\": 2, \"lo");
  begin("runs/a", "{\"epo");
  EXPECT_EQ(said(),
            "a/2  14 B  stopped, no epoch yet; a line of metrics.jsonl is damaged\n"
            "a/1  49 B  stopped, epoch 1: loss 1; a line of metrics.jsonl is damaged\n");
}

TEST_F(Runs, One_is_deleted_when_it_is_named_in_full) {
  begin("runs/a", "{}");
  begin("runs/a", "{}");
  EXPECT_THROW(said({{"a"}}), Error);
  EXPECT_THROW(said({{"b"}}), Error);
  EXPECT_EQ(said({{"a/1"}}), "deleted runs/a/1: 11 B\n");
  EXPECT_FALSE(folder_.has("runs/a/1"));
  EXPECT_TRUE(folder_.has("runs/a/2"));
  EXPECT_EQ(said({{"a/latest"}}), "deleted runs/a/2: 11 B\n");
}

TEST_F(Runs, Cached_data_are_listed_and_can_be_deleted) {
  fs::create_directories("runs/.packed/x");
  folder_.write("runs/.packed/x/a", "123");
  EXPECT_EQ(said(), ".packed  3 B  cached copies of data, rebuilt when needed\n");
  EXPECT_EQ(said({{".packed"}}), "deleted runs/.packed: 3 B\n");
  EXPECT_EQ(said(), "");
}

TEST_F(Runs, One_of_an_earlier_version_is_listed_and_deleted_by_the_name_of_its_job) {
  begin("runs/a", R"({"epoch": 1, "loss": 1, "metrics": {}})");
  folder_.write("runs/a/summary.json", R"({"ns_per_example": 7})");
  EXPECT_EQ(said(), "a/1  47 B  stopped, epoch 1: loss 1\na    21 B  no epoch yet\n");
  EXPECT_EQ(said({{"a"}}), "deleted runs/a: 21 B\n");
  EXPECT_EQ(said(), "a/1  47 B  stopped, epoch 1: loss 1\n");
}

}  // namespace
}  // namespace hemiola
