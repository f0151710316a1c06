#include "hemiola/unstable/storage/run_folder.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <set>
#include <thread>
#include <utility>

#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;
using test::TempFolder;

// Gives the run a result, so that its folder stays.
std::string finish(const RunFolder& run) {
  std::ofstream(run.path() + "/metrics.jsonl") << "{}\n";
  return run.path();
}

void put_model(const std::string& run) {
  fs::create_directories(run + "/model");
  std::ofstream(run + "/model/manifest.json") << "{}";
}

TEST(RunFolder, Each_run_gets_the_next_number_and_latest_is_a_link_to_it) {
  const TempFolder folder;
  const std::string runs = folder.path("job");
  EXPECT_EQ(finish(RunFolder::next(runs)), runs + "/1");
  const RunFolder two = RunFolder::next(runs), three = RunFolder::next(runs);
  EXPECT_EQ(two.path(), runs + "/2");
  EXPECT_EQ(three.path(), runs + "/3");
  EXPECT_EQ(fs::read_symlink(runs + "/latest"), "3");
  EXPECT_TRUE(is_alive(two.path()));
  EXPECT_FALSE(is_alive(runs + "/1"));
}

TEST(RunFolder, Runs_that_begin_at_once_get_folders_of_their_own) {
  const TempFolder folder;
  std::vector<std::string> paths(20);
  std::vector<std::thread> threads;
  for (std::string& path : paths) {
    threads.emplace_back([&] { path = finish(RunFolder::next(folder.path("job"))); });
  }
  for (std::thread& t : threads) t.join();
  EXPECT_EQ(std::set<std::string>(paths.begin(), paths.end()).size(), paths.size());
  EXPECT_EQ(fs::read_symlink(folder.path("job/latest")), "20");
}

TEST(RunFolder, A_run_without_results_leaves_no_files_behind) {
  const TempFolder folder;
  finish(RunFolder::next(folder.path("job")));
  {
    const RunFolder run = RunFolder::next(folder.path("job"));
    const RunFolder other = RunFolder::join(run.path(), run.run_id());
    std::ofstream(run.path() + "/metrics.jsonl") << "";
  }
  EXPECT_FALSE(folder.has("job/2"));
  EXPECT_EQ(fs::read_symlink(folder.path("job/latest")), "1");
  fs::create_directory(folder.path("mine"));
  RunFolder::begin(folder.path("mine"));
  EXPECT_TRUE(fs::is_empty(folder.path("mine")));
}

TEST(RunFolder, A_run_without_results_keeps_the_files_that_existed_before_it) {
  const TempFolder folder;
  for (const char* name : {"job.toml", "metrics.jsonl"}) folder.write(name, "");
  fs::create_directory(folder.path("checkpoints"));
  RunFolder::begin(folder.path(""));
  for (const char* name : {"job.toml", "metrics.jsonl", "checkpoints"}) {
    EXPECT_TRUE(folder.has(name)) << name;
  }
  EXPECT_FALSE(folder.has("lock"));
}

TEST(RunFolder, A_lock_file_that_no_run_has_written_is_left_alone) {
  const TempFolder folder;
  folder.write("lock", "12 packages\n");
  folder.write("summary.json", "{}");
  EXPECT_NE(test::error_of([&] { RunFolder::remove(folder.path("")); }), "no error");
  fs::remove(folder.path("summary.json"));
  EXPECT_EQ(
      test::error_of([&] { RunFolder::begin(folder.path("")); }),
      folder.path("") + "/lock was not written by a Hemiola run: choose another folder with --out");
  EXPECT_EQ(folder.read("lock"), "12 packages\n");
}

TEST(RunFolder, A_run_that_was_killed_before_it_wrote_anything_is_listed_and_can_be_deleted) {
  const TempFolder folder;
  const std::string job = folder.path("job");
  fs::create_directories(job + "/1");
  std::ofstream(job + "/1/lock") << "0a1b2c3d\n";
  EXPECT_EQ(runs_in(job), std::vector<std::string>{job + "/1"});
  EXPECT_EQ(finish(RunFolder::next(job)), job + "/2");
  RunFolder::remove(job + "/1");
  EXPECT_EQ(runs_in(job), std::vector<std::string>{job + "/2"});
}

TEST(RunFolder, An_existing_run_cannot_be_begun_again_nor_resumed_or_removed_while_alive) {
  const TempFolder folder;
  const std::string mine = folder.path("mine");
  {
    const RunFolder run = RunFolder::begin(mine);
    EXPECT_EQ(test::error_of([&] { RunFolder::begin(mine); }),
              "the run in " + mine + " is still running: wait until it has ended, or stop it");
    finish(run);
    EXPECT_NE(test::error_of([&] { RunFolder::resume(mine); }).find("is still running"),
              std::string::npos);
    EXPECT_NE(test::error_of([&] { RunFolder::remove(mine); }).find("is still running"),
              std::string::npos);
  }
  EXPECT_EQ(test::error_of([&] { RunFolder::begin(mine); }),
            "there is a run in " + mine +
                " already: continue it with `train --resume`, or choose another folder with --out");
  const std::string run_id = RunFolder::resume(mine).run_id();
  EXPECT_EQ(run_id.size(), 8U);
  EXPECT_EQ(RunFolder::resume(mine).run_id(), run_id);
}

TEST(RunFolder, A_machine_that_has_another_run_of_that_number_takes_the_next_free_one) {
  const TempFolder here, there;
  const RunFolder run = RunFolder::next(here.path("job"));
  finish(RunFolder::next(there.path("job")));
  const RunFolder one = RunFolder::join(there.path("job/1"), run.run_id());
  const RunFolder other = RunFolder::join(there.path("job/1"), run.run_id());
  EXPECT_EQ(one.path(), there.path("job/2"));
  EXPECT_EQ(other.path(), there.path("job/2"));
  finish(RunFolder::begin(there.path("mine")));
  EXPECT_NE(test::error_of([&] { RunFolder::join(there.path("mine"), run.run_id()); }), "no error");
}

TEST(RunFolder, A_job_name_resolves_to_the_newest_run_that_satisfies_the_predicate) {
  const TempFolder folder;
  const std::string job = folder.path("job");
  for (int n = 0; n < 3; ++n) finish(RunFolder::next(job));
  put_model(job);  // earlier versions saved the model directly in the job's folder
  EXPECT_EQ(resolve_run(job, has_model), job);
  put_model(job + "/2");
  EXPECT_EQ(resolve_run(job, has_model), job + "/2");
  EXPECT_EQ(resolve_run(job + "/latest", has_model), job + "/3");
  EXPECT_EQ(resolve_run(job, has_checkpoint), job + "/3");
  EXPECT_EQ(resolve_run(job + "/2/model", has_model), job + "/2/model");
  EXPECT_EQ(resolve_run(folder.path("none"), has_model), folder.path("none"));
  EXPECT_EQ(runs_in(job), (std::vector<std::string>{job + "/3", job + "/2", job + "/1", job}));
}

TEST(RunFolder, Removing_a_run_removes_its_linked_checkpoints_but_keeps_unrelated_files) {
  const TempFolder folder;
  const std::string run = finish(RunFolder::next(folder.path("job")));
  put_model(run);
  // The folder is named as it would be with the setting checkpoint.dir.
  const std::string elsewhere = "job-" + text_in(run + "/lock").substr(0, 8);
  fs::create_directories(folder.path(elsewhere + "/ckpt-000001"));
  fs::create_directory_symlink(folder.path(elsewhere), run + "/checkpoints");
  RunFolder::remove(run);
  EXPECT_FALSE(fs::exists(run) || folder.has(elsewhere) || folder.has("job/latest"));
  const std::string mine = finish(RunFolder::begin(folder.path("mine")));
  folder.write("mine/notes", "kept");
  RunFolder::remove(mine);
  EXPECT_EQ(folder.read("mine/notes"), "kept");
  EXPECT_EQ(test::error_of([&] { RunFolder::remove(mine); }), "there is no run in " + mine);
}

TEST(RunFolder, A_file_of_the_user_that_is_named_latest_is_kept) {
  const TempFolder folder;
  folder.write("latest", "notes");
  const std::string run = finish(RunFolder::next(folder.path("")));
  RunFolder::remove(run);
  EXPECT_EQ(folder.read("latest"), "notes");
}

TEST(RunFolder, Removing_a_run_keeps_a_file_of_the_user_that_is_named_launcher) {
  const TempFolder folder;
  const std::string run = finish(RunFolder::begin(folder.path("mine")));
  folder.write("mine/launcher", "#!/bin/sh\n");
  RunFolder::remove(run);
  EXPECT_TRUE(folder.has("mine/launcher"));
}

}  // namespace
}  // namespace hemiola
