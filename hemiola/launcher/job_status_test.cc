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

TEST(JobStatus, The_shares_from_before_a_loss_are_not_shown) {
  const Json status = parse_json(status_json(status_with(MachineState::silent)), "status");
  const Json::Array& machines = *status.find("machines")->array();
  EXPECT_EQ(machines[0].find("share")->number(), 1);
  EXPECT_TRUE(machines[1].find("share")->is_null() && status.find("seconds_left")->is_null());
}

}  // namespace
}  // namespace hemiola::fleet
