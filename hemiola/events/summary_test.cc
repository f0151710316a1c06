#include "hemiola/events/summary.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "hemiola/events/summary_for_test.h"
#include "hemiola/io/file_size_limit_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/events/json_text.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

std::string read(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

TEST(Summary, The_folder_is_created_and_gets_the_summary_and_the_metrics) {
  const test::TempFolder place;
  const std::string folder = place.path("run");
  MetricsFile metrics(folder);
  for (const EpochRecord& e : summary_for_test().epochs) metrics.add(e);
  draft_summary(folder, summary_for_test())();
  EXPECT_EQ(read(folder + "/summary.json"), to_json(summary_for_test()));
  EXPECT_EQ(read(folder + "/metrics.jsonl"), to_json_line(summary_for_test().epochs[0]) +
                                                 to_json_line(summary_for_test().epochs[1]));
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(folder), {}), 2);
}

TEST(Summary, A_full_disk_leaves_no_partial_line_and_the_line_is_written_later) {
  const test::TempFolder folder;
  const std::vector<EpochRecord> epochs = summary_for_test().epochs;
  const std::string first_line = to_json_line(epochs[0]), path = folder.path("metrics.jsonl");
  std::optional<test::FileSizeLimit> full_disk(first_line.size() + 9);
  MetricsFile metrics(folder.path(""));
  EXPECT_EQ(metrics.add(epochs[0]), "");
  EXPECT_EQ(metrics.add(epochs[1]),
            "cannot write " + folder.path("") + "/metrics.jsonl: File too large");
  EXPECT_EQ(read(path), first_line);
  full_disk.reset();
  EXPECT_EQ(metrics.add(epochs[0]), "");
  EXPECT_EQ(read(path), first_line + to_json_line(epochs[1]) + first_line);
}

TEST(Summary, A_new_leader_keeps_the_old_lines_until_it_writes_its_own) {
  const test::TempFolder folder;
  const std::vector<EpochRecord> epochs = summary_for_test().epochs;
  const std::string first_line = to_json_line(epochs[0]), path = folder.path("metrics.jsonl");
  MetricsFile old_leader(folder.path(""));
  old_leader.add(epochs[0]);
  MetricsFile new_leader(folder.path(""));
  EXPECT_TRUE(old_leader.replaced());
  EXPECT_FALSE(new_leader.replaced());
  old_leader.add(epochs[0]);
  EXPECT_EQ(read(path), first_line);
  EXPECT_EQ(new_leader.add(epochs), "");
  EXPECT_EQ(read(path), first_line + to_json_line(epochs[1]));
  const MetricsFile new_run(folder.path(""), false);
  EXPECT_EQ(read(path), "");
}

TEST(Summary, A_new_leader_that_cannot_copy_the_old_lines_writes_them_later) {
  const std::vector<EpochRecord> epochs = summary_for_test().epochs;
  for (const bool adds_epochs : {false, true}) {
    const test::TempFolder folder;
    MetricsFile(folder.path("")).add(epochs[0]);
    std::optional<MetricsFile> new_leader;
    {
      const test::FileSizeLimit full_disk(9);
      new_leader.emplace(folder.path(""));
    }
    if (adds_epochs) new_leader->add(epochs);
    new_leader.reset();
    EXPECT_EQ(read(folder.path("metrics.jsonl")),
              to_json_line(epochs[0]) + (adds_epochs ? to_json_line(epochs[1]) : ""));
  }
}

TEST(Summary, A_folder_that_cannot_be_made_is_an_error_that_names_it) {
  try {
    draft_summary("/dev/null/run", Summary{})();
    FAIL();
  } catch (const Error& e) {
    EXPECT_EQ(std::string(e.what()).substr(0, 38), "cannot make the folder /dev/null/run: ");
  }
}

TEST(WorkerTotals, Earlier_generations_are_added_without_their_waiting_times_by_node) {
  WorkerTotals now, earlier;
  now.tables.tables.resize(1);
  earlier.tables.tables.resize(1);
  now.tables.tables[0].add_wait_for(NodeId{1}, seconds(2));
  earlier.tables.tables[0].add_wait_for(NodeId{3}, seconds(5));
  earlier.tables.tables[0].wait_rows = seconds(5);
  earlier.tables.tables[0].local_rows = 9;
  now.time.compute = 1;
  earlier.time.compute = 2;
  earlier.delays.add(4);
  earlier.rounds["all were ready"] = 6;
  now.rounds["all were ready"] = 1;
  now.add_earlier(earlier);
  EXPECT_EQ(now.tables.tables[0].waited_for.size(), 2u);
  EXPECT_EQ(now.tables.tables[0].wait_rows, seconds(5));
  EXPECT_EQ(now.tables.tables[0].local_rows, 9u);
  EXPECT_EQ(now.time.compute, 3);
  EXPECT_EQ(now.delays.count(), 1u);
  EXPECT_EQ(now.rounds["all were ready"], 7u);
}

}  // namespace
}  // namespace hemiola
