// The cases that the simulated fleets of tests/steps/standbys_test.cc do not have.
#include "hemiola/cluster/standbys/judgement.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola::standbys {
namespace {

using Role = Machine::Role;
using Outcome = Verdict::Outcome;
using Cause = Verdict::Cause;

constexpr Link kGigabit{0.0002, 125e6};

// A micro-batch takes it 0.8 s.
Machine machine_of(Role role, Link link = kGigabit) {
  return {.name = "m",
          .role = role,
          .speeds = {{0.8, 0.1, 8}},
          .link = link,
          .link_to_second = link,
          .step_without = role == Role::on_trial ? 15.0 : 0.0};
}

// 40 M parameters, and 32 micro-batches.
Fleet fleet_of(std::vector<Machine> machines, std::vector<double> steps) {
  return {.work = {.micro_batches = 32, .bytes = 480e6},
          .machines = std::move(machines),
          .steps = steps,
          .step = std::ranges::min(steps)};
}

std::vector<Outcome> outcomes_of(const Fleet& fleet) {
  std::vector<Outcome> outcomes;
  for (const Verdict& verdict : judge(fleet)) outcomes.push_back(verdict.outcome);
  return outcomes;
}

const Machine kMember = machine_of(Role::member), kOnTrial = machine_of(Role::on_trial);

TEST(Judgement, A_trial_goes_on_while_its_samples_disagree) {
  const auto outcome = [](std::vector<double> steps) {
    return judge(fleet_of({kMember, kMember, kOnTrial}, std::move(steps)))[2].outcome;
  };
  EXPECT_EQ(outcome({12, 12}), Outcome::undecided);
  EXPECT_EQ(outcome({12, 12, 14}), Outcome::takes_part);
  EXPECT_EQ(outcome({17, 18, 17}), Outcome::waits);
  EXPECT_EQ(outcome({12, 17, 14}), Outcome::undecided);
  EXPECT_EQ(outcome(std::vector(15, 15.1)), Outcome::waits);
}

TEST(Judgement, A_trial_against_a_predicted_step_is_not_reported_as_measured) {
  Fleet fleet = fleet_of({kMember, kMember, kOnTrial}, {12, 12, 12});
  EXPECT_TRUE(judge(fleet)[2].is_measured);
  fleet.machines[2].is_predicted = true;
  EXPECT_FALSE(judge(fleet)[2].is_measured);
}

TEST(Judgement, Of_two_that_come_together_only_the_one_with_a_slow_optimizer_goes) {
  Machine slow = kOnTrial;
  slow.speeds[0].update_seconds = 20;
  const Fleet fleet = fleet_of({kMember, kMember, slow, kOnTrial}, {23, 23, 23});
  EXPECT_EQ(outcomes_of(fleet)[3], Outcome::undecided);
  EXPECT_EQ(outcomes_of(fleet)[2], Outcome::waits);
  EXPECT_EQ(judge(fleet)[2].cause, Cause::slow_update);
}

TEST(Judgement, Two_members_behind_one_slow_link_go_together) {
  const Machine remote = machine_of(Role::member, {0.04, 2.5e6});
  using enum Verdict::Outcome;
  EXPECT_EQ(outcomes_of(fleet_of({kMember, kMember, remote, remote}, {200, 200, 200})),
            (std::vector{takes_part, takes_part, waits, waits}));
}

TEST(Judgement, Nobody_goes_for_a_slowness_that_the_measurements_do_not_explain) {
  for (const Outcome outcome : outcomes_of(fleet_of({kMember, kMember, kMember}, {200, 200, 200})))
    EXPECT_EQ(outcome, Outcome::takes_part);
}

TEST(Judgement, A_member_that_has_won_its_trial_does_not_go_for_a_mistake_of_the_model) {
  Fleet fleet = fleet_of({kMember, machine_of(Role::member, {0.04, 2.5e6})}, {40, 40, 40});
  EXPECT_EQ(outcomes_of(fleet)[1], Outcome::waits);
  fleet.machines[1].step_without = 42;
  EXPECT_EQ(outcomes_of(fleet)[1], Outcome::takes_part);
}

TEST(Judgement, A_mistake_of_the_model_about_the_last_to_join_does_not_cost_an_older_member) {
  Fleet fleet =
      fleet_of({kMember, kMember, kMember, machine_of(Role::member, {0.04, 2.5e6})}, {40, 40, 40});
  fleet.machines[3].step_without = 42;
  EXPECT_EQ(outcomes_of(fleet), std::vector(4, Outcome::takes_part));
}

TEST(Judgement, A_replacement_that_comes_with_a_newcomer_does_not_spoil_its_trial) {
  EXPECT_EQ(outcomes_of(fleet_of({kMember, kOnTrial, kMember}, {12, 12, 12})),
            (std::vector{Outcome::undecided, Outcome::takes_part, Outcome::undecided}));
}

TEST(Judgement, The_links_of_members_are_measured_only_if_the_job_waits_for_something) {
  Machine unmeasured = kMember;
  unmeasured.link.reset();
  EXPECT_EQ(outcomes_of(fleet_of({kMember, unmeasured}, {15, 15, 15}))[1], Outcome::takes_part);
  EXPECT_EQ(outcomes_of(fleet_of({kMember, unmeasured}, {35, 35, 35}))[1], Outcome::needs_link);
}

TEST(Judgement, A_standby_fills_in_for_a_member_that_wants_to_leave_before_any_step_is_measured) {
  Fleet fleet{.machines = {kMember, kMember, {}, {}}, .min_nodes = 2};
  fleet.machines[1].nodes = 0;
  EXPECT_EQ(judge(fleet)[2].override, Override::min_nodes);
  EXPECT_EQ(outcomes_of(fleet)[3], Outcome::undecided);
}

}  // namespace
}  // namespace hemiola::standbys
