// Single rules of the roster. job_test.cc has the sweep.
#include "hemiola/launcher/roster.h"

#include <gtest/gtest.h>

#include <csignal>

namespace hemiola::fleet {
namespace {

constexpr Duration kSilenceLimit = seconds(30);

TEST(Roster, An_unreachable_machine_is_refused_only_if_it_has_announced_its_address) {
  for (const bool is_announced : {false, true}) {
    Roster roster({}, kSilenceLimit, {});
    roster.on_status({.machine = 1, .probes = {{2, false}}}, 1, {}, 0, {});
    roster.on_status({.machine = 2,
                      .address = "tcp:far:7",
                      .is_announced = is_announced,
                      .probes = {{1, false}}},
                     2, {}, 0, {});
    roster.update({});
    EXPECT_EQ(roster.slots(), is_announced ? 1u : 2u);
    EXPECT_EQ(roster.take_dismissals()[2].reason.contains("far:7"), is_announced);
  }
}

TEST(Roster, A_retired_node_stays_out_under_the_next_launcher_and_in_the_next_attempt) {
  std::optional<Roster> roster;
  const auto launch = [&](const SavedAttempt& saved) {
    roster.emplace(saved, kSilenceLimit, Instant{});
    roster->on_status({.machine = 1, .slots = 2}, 1, {}, 0, {});
    roster->update({});
  };
  launch({});
  roster->begin(1, {}, 4);
  roster->start({.place = {.self = NodeId{1}, .instance = 1}});
  roster->retire(0);
  launch(decode_as<SavedAttempt>(as_text(encode_message(roster->to_save()))).value());
  EXPECT_TRUE(roster->take_added_nodes().empty());
  roster->begin(2, {}, 4);
  EXPECT_EQ(roster->common_startup().nodes, 1u);
  roster->start({.place = {.instance = 2}});
  EXPECT_EQ(roster->to_save().processes.at(0).local_rank, 1u);   // the GPU that was not retired
  roster->start({.place = {.self = NodeId{1}, .instance = 3}});  // as `hemiola join` does
  EXPECT_EQ(roster->to_save().processes.at(1).local_rank, 0u);
  roster->retire(1);
  launch(roster->to_save());
  EXPECT_NE(roster->orders_for_node(1).request, 0);  // the first may not have arrived
}

void report(Roster& roster, const Status& status) {
  roster.on_status(status, status.machine, {}, 0, {});
}

TEST(Roster, A_minority_removes_the_others_only_when_the_launcher_does_not_hear_them_either) {
  struct Case {
    int small_is_heard_from, big_is_heard_from, accepted_at;
  };
  constexpr int kNever = 100;
  for (const auto [small_from, big_from, accepted_at] :
       {Case{1, kNever, 5}, Case{1, 1, 35}, Case{4, kNever, 19}, Case{4, 14, 39}}) {
    Status small{.machine = 1, .probes = {{2, true}}}, big{.machine = 2, .slots = 2};
    Roster roster({}, kSilenceLimit, {});
    report(roster, small), report(roster, big);
    roster.update({});
    roster.begin(1, {}, 3);
    Membership all{Generation{1}};
    for (uint32_t node = 0; node < 3; ++node) {
      roster.start({.place = {.self = NodeId{node}, .instance = node + 1}});
      all.members.push_back({.node = NodeId{node}, .instance = node + 1});
      (node == 0 ? small : big)
          .processes.push_back(
              {.instance = node + 1, .report = {.advanced = true}, .running = true});
    }
    report(roster, small), report(roster, big);
    roster.on_proposal({1, Generation{0}, all}, {});
    for (int second = 1; second <= 60; ++second) {
      const Instant now = Instant{} + seconds(second);
      if (second >= small_from) roster.on_heard(1, now);
      if (second >= big_from) roster.on_heard(2, now);
      if (second < 5) continue;
      roster.on_proposal({1, Generation{1}, {Generation{2}, {all.members[0]}}}, now);
      EXPECT_EQ(roster.membership().nodes(), second < accepted_at ? 3u : 1u) << second;
    }
  }
}

TEST(Roster, A_node_that_can_found_replaces_a_founder_which_is_late_unless_that_is_needed) {
  for (const bool resumes : {false, true}) {
    Status first{.machine = 1, .probes = {{2, true}}}, second{.machine = 2};
    Roster roster({}, kSilenceLimit, {});
    const auto founder_at = [&](double time) {
      const Instant now = Instant{} + seconds(time);
      roster.on_status(first, 1, {}, 0, now);
      roster.on_status(second, 2, {}, 0, now);
      roster.update(now);
      const Membership started = roster.orders_for(2).membership;
      return started.nodes() == 2 ? started.members[0].node.value : UINT32_MAX;
    };
    founder_at(0);
    StartupMessage common{.user_program = true};
    common.flags.resume.path = resumes ? "checkpoint" : "";
    roster.begin(1, common, 2);
    for (uint32_t n = 0; n < 2; ++n)
      roster.start({.place = {.self = NodeId{n}, .instance = n + 1}});
    second.processes = {{.instance = 2, .report = {.can_found = true}, .running = true}};
    EXPECT_EQ(founder_at(1), 0u);
    EXPECT_EQ(founder_at(2 + Roster::kWaitForFounder.seconds()), resumes ? 0u : 1u);
  }
}

// Two machines with the same host name, each with a member.
class TwinMachines : public testing::Test {
 protected:
  TwinMachines() {
    report(roster_, first_), report(roster_, second_);
    roster_.update({});
    roster_.begin(1, {}, 2);
    for (uint32_t node = 0; node < 2; ++node) {
      roster_.start({.place = {.self = NodeId{node}, .instance = node + 1}});
      members_.push_back({.node = NodeId{node}, .instance = node + 1});
    }
    roster_.on_proposal({1, Generation{0}, {Generation{1}, members_}}, {});
  }

  MachineState report_second(ProcessState process) {
    second_.processes = {std::move(process)};
    report(roster_, second_);
    return roster_.overview().at(1).state;
  }

  Status first_{.machine = 1, .name = "vm", .probes = {{2, true}}},
      second_{.machine = 2, .name = "vm"};
  Roster roster_{{}, kSilenceLimit, {}};
  std::vector<Member> members_;
};

TEST_F(TwinMachines, Nodes_know_their_machine_by_the_name_that_the_launcher_gave_it) {
  const Bytes startup = Bytes::copy_of(roster_.orders_for_node(1).startup);
  const std::string address = decode_startup_message(startup).place.address;
  EXPECT_EQ(Member{.address = address}.machine_name(), "vm-2");
  EXPECT_EQ(roster_.processes().at(1).host, "vm-2");
  EXPECT_EQ(roster_.overview().at(1).name, "vm-2");
  EXPECT_EQ(roster_.overview().at(1).domain, domain_of_address(address));
}

TEST(Roster, A_machine_that_trains_names_its_nodes_that_do_not) {
  Roster roster({}, kSilenceLimit, {});
  report(roster, {.machine = 1, .name = "vm", .slots = 3});
  roster.update({});
  roster.begin(1, {}, 3);
  std::vector<Member> members;
  for (uint32_t node = 0; node < 3; ++node) {
    roster.start({.place = {.self = NodeId{node}, .instance = node + 1}});
    members.push_back({.node = NodeId{node}, .instance = node + 1});
  }
  roster.on_proposal({1, Generation{0}, {Generation{1}, members}}, {});
  EXPECT_EQ(roster.overview().at(0).reason, "");
  roster.on_proposal({1, Generation{1}, {Generation{2}, {members[0]}}}, {});
  EXPECT_EQ(roster.overview().at(0).state, MachineState::training);
  EXPECT_EQ(roster.overview().at(0).training_nodes, std::vector{0u});
  EXPECT_TRUE(roster.overview().at(0).reason.starts_with("except for node 1, node 2: "));
}

TEST_F(TwinMachines, The_other_machines_learn_of_a_refusal) {
  report_second(
      {.instance = 2,
       .report = {.outcome = NodeOutcome{kNodeOnlyFailureStatus, ErrorCode::faulty, "why\nmore"}}});
  roster_.forget(1);
  EXPECT_EQ(roster_.orders_for(1).refusals, (std::vector<Orders::Refusal>{{"vm-2", "why"}}));
  EXPECT_EQ(roster_.take_faulty().at(0).first, "vm-2");
}

TEST_F(TwinMachines, The_name_of_a_refused_machine_passes_only_to_its_successor) {
  roster_.refuse(2, "why");
  report(roster_, {.machine = 3, .name = "vm"});
  report(roster_, {.machine = 4, .predecessor = 2, .name = "vm"});
  EXPECT_EQ(roster_.label_of(3), "vm-3");
  EXPECT_EQ(roster_.label_of(4), "vm-2");
}

TEST_F(TwinMachines, A_dismissed_machine_is_a_standby_until_it_is_admitted_again) {
  using enum MachineState;
  EXPECT_EQ(report_second({.instance = 2, .running = true}), training);
  roster_.on_proposal({1, Generation{1}, {Generation{2}, {members_[0]}, {members_[1]}}}, {});
  EXPECT_EQ(report_second({.instance = 2, .running = true}), leaving);
  const NodeReport dismissed{.outcome = NodeOutcome{kStandbyStatus}};
  EXPECT_EQ(report_second({.instance = 2, .report = dismissed, .running = true}), standby);
  EXPECT_EQ(report_second({.instance = 2, .report = dismissed}), standby);
  roster_.forget(1);
  roster_.start({.place = {.self = NodeId{1}, .instance = 3}});
  EXPECT_EQ(report_second({.instance = 3, .running = true}), standby);
  members_[1].instance = 3;
  roster_.on_proposal({1, Generation{2}, {Generation{3}, members_}}, {});
  EXPECT_EQ(report_second({.instance = 3, .running = true}), training);
  roster_.start({.place = {.self = NodeId{1}, .instance = 4}});
  EXPECT_EQ(report_second({.instance = 4, .running = true}), starting);
}

// The first node leaves, and hears no more of the second.
class LeavingNode : public TwinMachines {
 protected:
  bool takes_over_after_exit_code(int code) {
    roster_.on_proposal({1, Generation{1}, {Generation{2}, {members_[1]}, {members_[0]}}}, {});
    report_second({.instance = 2, .exit_code = code});
    roster_.on_proposal({1, Generation{2}, {Generation{3}, {members_[0]}}}, {});
    return roster_.membership().generation == Generation{3};
  }
};

TEST_F(LeavingNode, Takes_over_from_members_that_have_failed) {
  EXPECT_TRUE(takes_over_after_exit_code(128 + SIGKILL));
}

TEST_F(LeavingNode, Does_not_take_over_a_job_that_has_finished) {
  EXPECT_FALSE(takes_over_after_exit_code(0));
}

TEST(Roster, A_job_that_is_stopped_while_its_starts_are_held_has_nothing_to_collect) {
  Roster roster({}, kSilenceLimit, {});
  roster.on_status({.machine = 1}, 1, {}, 0, {});
  roster.update({});
  roster.begin(1, {}, 1);
  roster.hold_starts(true);
  roster.start({.place = {.instance = 1}});
  roster.on_status({.machine = 1}, 2, {}, 0, {});
  EXPECT_TRUE(roster.orders_for(1).processes.empty());
  roster.orders_for_node(0).signal = SIGINT;
  roster.update({});
  EXPECT_FALSE(roster.processes().at(0).running);
  EXPECT_FALSE(roster.is_collecting());
  EXPECT_TRUE(roster.has_results());
}

}  // namespace
}  // namespace hemiola::fleet
