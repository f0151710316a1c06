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
    return {.path = checkpoint_name(number), .number = number, .manifest_hash = 1};
  }

  HostCheckpoints start() const { return {run_.path(""), run_.path("checkpoints")}; }
  std::string noted_host() const {
    return newer_checkpoint_elsewhere(run_.path("")).value_or(RemoteCheckpoint{}).host;
  }

  // The host of node 0 and the checkpoint at a restart, if the supervisor itself finds "own".
  static std::string restart(const HostCheckpoints& checkpoints, bool may_reorder = true) {
    Flags flags;
    flags.resume.path = "own";
    std::vector<std::string> hosts = {"a", "b", "c"};
    checkpoints.prepare_restart(flags, hosts, may_reorder);
    EXPECT_EQ(flags.resume_is_unverified, flags.resume.path != "own");
    return hosts[0] + " " + flags.resume.path;
  }

  test::TempFolder run_;
};

TEST_F(HostCheckpointsTest, A_host_is_noted_only_while_its_checkpoint_is_not_visible) {
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("b", written_elsewhere(1));
  EXPECT_EQ(noted_host(), "b");
  checkpoints.on_report("a", write_here(2));
  EXPECT_FALSE(run_.has("checkpoint-host"));
}

TEST_F(HostCheckpointsTest, A_checkpoint_that_was_replaced_before_its_report_arrived_is_visible) {
  HostCheckpoints checkpoints = start();
  write_here(3);
  checkpoints.on_report("a", written_elsewhere(1));
  EXPECT_EQ(noted_host(), "");
}

TEST_F(HostCheckpointsTest, A_note_is_void_once_this_machine_gets_another_checkpoint) {
  write_here(1);
  start().on_report("b", written_elsewhere(2));
  EXPECT_EQ(noted_host(), "b");
  write_here(5);
  EXPECT_EQ(noted_host(), "");
}

TEST_F(HostCheckpointsTest, A_new_leader_may_count_from_1_again) {
  write_here(1);
  write_here(2);
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("c", written_elsewhere(1));
  EXPECT_EQ(noted_host(), "c");
  EXPECT_EQ(restart(checkpoints), "c ckpt-000001");
}

TEST_F(HostCheckpointsTest,
       Discarded_reports_give_way_to_older_ones_and_to_the_supervisors_choice) {
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("b", write_here(1));
  for (const uint32_t number : {2, 3, 4}) checkpoints.on_report("c", written_elsewhere(number));
  EXPECT_EQ(restart(checkpoints), "c ckpt-000004");
  checkpoints.discard("c", written_elsewhere(4));
  EXPECT_EQ(restart(checkpoints), "c ckpt-000003");
  checkpoints.discard("c", written_elsewhere(3));
  EXPECT_EQ(restart(checkpoints), "b own");
  EXPECT_EQ(noted_host(), "");
}

TEST_F(HostCheckpointsTest, If_node_0_cannot_move_only_the_first_host_provides_a_checkpoint) {
  HostCheckpoints checkpoints = start();
  checkpoints.on_report("b", written_elsewhere(1));
  EXPECT_EQ(restart(checkpoints, false), "a own");
  checkpoints.on_report("a", written_elsewhere(2));
  checkpoints.on_report("b", written_elsewhere(3));
  EXPECT_EQ(restart(checkpoints, false), "a ckpt-000002");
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
