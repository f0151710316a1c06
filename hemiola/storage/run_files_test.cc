#include "hemiola/unstable/storage/run_files.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/storage/model_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

using test::TempFolder;

TEST(RunFiles, A_job_file_of_the_user_is_neither_replaced_nor_removed) {
  const TempFolder folder;
  EXPECT_TRUE(write_job_of_run(folder.path(""), "[model]\n"));
  EXPECT_TRUE(write_job_of_run(folder.path(""), "[data]\n"));
  EXPECT_TRUE(folder.read("job.toml").ends_with("\n[data]\n"));
  remove_job_of_run(folder.path(""));
  EXPECT_FALSE(folder.has("job.toml"));
  folder.write("job.toml", "[train]\n");
  EXPECT_FALSE(write_job_of_run(folder.path(""), "[model]\n"));
  remove_job_of_run(folder.path(""));
  EXPECT_EQ(folder.read("job.toml"), "[train]\n");
  EXPECT_TRUE(files_of_run(folder.path("")).empty());
}

TEST(RunFiles, The_temporary_files_of_a_killed_leader_are_removed_with_its_report) {
  const TempFolder folder;
  const auto stale = {"report.html", "report.html.part12-0", "record.json.part12-0"};
  const auto kept = {"record.json", "record.json.part-of-my-notes"};
  for (const char* name : stale) folder.write(name, "");
  for (const char* name : kept) folder.write(name, "");
  remove_report(folder.path(""));
  for (const char* name : stale) EXPECT_FALSE(folder.has(name)) << name;
  for (const char* name : kept) EXPECT_TRUE(folder.has(name)) << name;
}

TEST(RunFiles, In_the_model_folder_only_files_that_a_run_writes_belong_to_the_run) {
  const TempFolder folder;
  std::filesystem::create_directory(folder.path("model"));
  for (const char* name : {"factors.0.safetensors", "other.pt", "bert-00001-of-00002.safetensors",
                           "names.txt.part12-0", "notes.part2-of-3"}) {
    folder.write(std::string("model/") + name, "");
  }
  EXPECT_EQ(files_of_run(folder.path("")),
            (std::vector<std::string>{folder.path("") + "/model/factors.0.safetensors",
                                      folder.path("") + "/model/names.txt.part12-0"}));
}

TEST(RunFiles, Exports_of_a_dense_model_belong_to_the_run_but_other_files_there_do_not) {
  const TempFolder folder;
  Manifest about;
  about.model = "dense";
  save_model(folder.path("model"), about, {{"input", {{1}, {2}}, {}}});
  std::filesystem::create_directory(folder.path("export"));
  for (const char* name : {"input.csv", "inputs.csv", "notes.csv"}) {
    folder.write(std::string("export/") + name, "");
  }
  std::vector<std::string> exported;
  for (const std::string& file : files_of_run(folder.path(""))) {
    if (file.find("/export/") != file.npos) exported.push_back(file.substr(file.rfind('/') + 1));
  }
  EXPECT_EQ(exported, (std::vector<std::string>{"input.csv", "inputs.csv"}));
}

TEST(RunFiles, A_folder_belongs_to_a_run_only_if_a_run_has_written_there) {
  const TempFolder folder;
  EXPECT_FALSE(was_run_in(folder.path("")));
  folder.write("summary.json", "{}");
  EXPECT_FALSE(was_run_in(folder.path("")));
  folder.write("lock", "0a1b2c3d\n");
  EXPECT_TRUE(was_run_in(folder.path("")));
  folder.write("lock", "poetry");
  EXPECT_FALSE(was_run_in(folder.path("")));
  EXPECT_THROW(run_id_in("poetry", "lock"), Error);
}

}  // namespace
}  // namespace hemiola
