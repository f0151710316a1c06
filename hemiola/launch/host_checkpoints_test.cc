#include "hemiola/launch/host_checkpoints.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/io/temp_folder.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/run_files.h"

namespace hemiola {
namespace {

class HostCheckpointsTest : public testing::Test {
 protected:
  // Makes a checkpoint on the supervisor's disk, and returns what its leader would report.
  ResumeFlags write_here(uint32_t number) {
    const std::string name = "checkpoints/" + checkpoint_name(number);
    std::filesystem::create_directories(run_.path(name));
    run_.write(name + "/manifest.json", name);
    return {.path = name, .number = number, .manifest_hash = hash_of_manifest_in(run_.path(name))};
  }
  static ResumeFlags written_elsewhere(uint32_t number) {
    return {.path = "elsewhere", .number = number, .manifest_hash = 1};
  }

  HostCheckpoints start() const { return {run_.path(""), run_.path("checkpoints")}; }
  std::string noted_host() const { return host_with_newer_results(run_.path("")); }

  test::TempFolder run_;
  LaunchOptions options_{.hosts = {"a", "b", "c"}};
};

TEST_F(HostCheckpointsTest, A_host_is_noted_only_while_its_checkpoint_is_out_of_sight) {
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("b", written_elsewhere(1));
  EXPECT_EQ(noted_host(), "b");
  checkpoints.on_report("a", write_here(2));
  EXPECT_FALSE(run_.has("checkpoint-host"));
}

TEST_F(HostCheckpointsTest, A_checkpoint_that_was_replaced_before_its_report_arrived_is_in_sight) {
  HostCheckpoints checkpoints = start();
  write_here(3);
  checkpoints.on_report("a", written_elsewhere(1));
  EXPECT_EQ(noted_host(), "");
}

TEST_F(HostCheckpointsTest, A_new_leader_may_count_from_1_again) {
  write_here(1);
  ResumeFlags resume = write_here(2);
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("c", written_elsewhere(1));
  EXPECT_EQ(noted_host(), "c");
  checkpoints.prepare_restart(resume, options_, true);
  EXPECT_EQ(resume.path, "elsewhere");
  EXPECT_EQ(options_.hosts, (std::vector<std::string>{"c", "b", "a"}));
}

TEST_F(HostCheckpointsTest, If_node_0_cannot_move_only_the_first_host_provides_a_checkpoint) {
  HostCheckpoints checkpoints = start();
  for (const std::string host : {"b", "a"}) {
    ResumeFlags resume;
    checkpoints.on_report(host, written_elsewhere(1));
    checkpoints.prepare_restart(resume, options_, false);
    EXPECT_EQ(static_cast<bool>(resume), host == "a");
    EXPECT_EQ(options_.hosts[0], "a");
  }
}

TEST_F(HostCheckpointsTest, A_file_of_the_user_with_the_name_of_the_note_is_kept) {
  run_.write("checkpoint-host", "mine");
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("b", written_elsewhere(1));
  checkpoints.on_report("a", write_here(2));
  EXPECT_EQ(run_.read("checkpoint-host"), "mine");
}

}  // namespace
}  // namespace hemiola
