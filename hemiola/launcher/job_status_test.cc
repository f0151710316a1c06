#include "hemiola/launcher/job_status.h"

#include <gtest/gtest.h>

#include "hemiola/unstable/core/text/json.h"

namespace hemiola::fleet {
namespace {

JobStatus status_with(MachineState second) {
  JobStatus status{"train", "runs/train/1", "training", {}, 4.2};
  status.machines = {{"a", MachineState::training, "", {0}, 1}, {"home", second, "", {1, 2}, 2}};
  status.add({{.epoch = 1, .epochs = 1, .loss = 1.5, .step = 3, .steps = 9, .step_seconds = 2},
              true,
              {{1, 0.25}, {2, 0.75, 2.5e6, "home takes part: it helps\x1b[2J"}}});
  return status;
}

TEST(JobStatus, The_text_is_a_table_that_cannot_control_the_terminal) {
  EXPECT_EQ(status_text(status_with(MachineState::training)),
            "train  step 3 of 9  loss 1.5  2 s a step  checkpoint 5 s ago\n"
            "machine  nodes  state     share  link\n"
            "a        1      training   25 %\n"
            "home     2      training   75 %  20 Mbit/s  it helps?[2J\n");
}

TEST(JobStatus, A_job_that_stands_still_does_not_show_its_earlier_speed) {
  JobStatus status = status_with(MachineState::training);
  status.live_age = 45;
  EXPECT_TRUE(status_text(status).starts_with("train  step 3 of 9  loss 1.5  no step for 45 s  c"));
}

JobStatus held_up_by(std::vector<JobProgress::HoldUp> hold_ups, double age_of_message = 0) {
  JobStatus status{"train", "runs/train/1", "training", {}, {}, {}, age_of_message};
  status.machines = {{.name = "a", .nodes = {0}, .domain = 1, .training_nodes = {0}},
                     {.name = "b", .nodes = {1, 2}, .domain = 2, .training_nodes = {1, 2}}};
  status.add({.live = {.epochs = 1, .step = 3}, .hold_ups = std::move(hold_ups), .live_age = 40});
  return status;
}

TEST(JobStatus, It_names_the_machine_for_which_the_job_waits_while_the_leader_says_so) {
  EXPECT_EQ(status_text(held_up_by({{2, 1, 38}, {2, 2, 3, true}})),
            "train  step 3  no step for 40 s  waiting for b  no checkpoint\n"
            "machine  nodes   state     share  link\n"
            "a        1       training\n"
            "b        1 of 2  training               the job has waited 38 s for node 1\n");
  const Json status = parse_json(status_json(held_up_by({{1, 0, 7, true}})), "status");
  const Json::Array& machines = *status.find("machines")->array();
  EXPECT_EQ(machines[0].find("awaited_seconds")->number(), 7);
  EXPECT_TRUE(machines[0].find("training_nodes")->array()->empty());
  EXPECT_TRUE(machines[1].find("awaited_seconds")->is_null());
  EXPECT_EQ(held_up_by({{1, 0, 7, true}}).machines[0].state, MachineState::silent);
  EXPECT_FALSE(held_up_by({{1, 0, 7}}, 20).machines[0].awaited_seconds);
}

TEST(JobStatus, The_shares_from_before_a_loss_are_not_shown) {
  const Json status = parse_json(status_json(status_with(MachineState::silent)), "status");
  const Json::Array& machines = *status.find("machines")->array();
  EXPECT_EQ(machines[0].find("share")->number(), 1);
  EXPECT_TRUE(machines[1].find("share")->is_null() && status.find("seconds_left")->is_null());
}

}  // namespace
}  // namespace hemiola::fleet
