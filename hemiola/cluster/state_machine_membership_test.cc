// What a node does about memberships, those of the membership store and of its peers.
#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <string>

#include "hemiola/cluster/state_machine.h"
#include "hemiola/cluster/verdict.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {
namespace {

// One of three nodes that survive each other's loss. The test plays the peers and the store.
class InTheMembership : public testing::Test {
 protected:
  static Membership three(Generation generation, uint64_t first_instance = 10) {
    Membership membership{generation, {}};
    membership.run = "runs/x/7";
    for (uint32_t n = 0; n < 3; ++n) {
      membership.members.push_back({NodeId{n}, "tcp:a:1", 1, WorkerId{n}, first_instance + n});
    }
    return membership;
  }
  void be(uint32_t self, Generation generation = Generation{1}, uint64_t first_instance = 10) {
    ClusterOptions options;
    options.self = NodeId{self};
    options.nodes = 3;
    options.max_nodes = 4;
    options.address = options.rendezvous = "tcp:a:1";
    options.instance = 10 + self;
    options.survives_failures = true;
    options.on_silence = OnSilence::remove;
    options.membership_storage = storage_;
    options.run = "runs/x/8";
    options.loads_data_first = reads_;
    machine_ = std::make_unique<ClusterStateMachine>(options);
    on(TimerFired{StateMachineId::cluster, 0});
    generation_ = {};
    on(MembershipStored{three(generation, first_instance)});
  }
  static Membership without_node_0() {
    Membership membership = three(Generation{2});
    membership.members.erase(membership.members.begin());
    for (Member& m : membership.members) m.first_worker.value -= 1;
    return membership;
  }
  void ask_in(uint32_t node, uint64_t instance, bool reads = false, DataFingerprint data = {}) {
    Join join;
    join.rank = NodeId{node}, join.nodes = 3, join.workers = 1, join.instance = instance;
    join.address = "tcp:a:1";
    join.is_loading_data = reads;
    join.data = data;
    say(node, Kind::join, join.encode());
  }
  bool said(const std::string& part) const {
    return std::any_of(out_.lines.begin(), out_.lines.end(),
                       [&](const auto& line) { return line.text.find(part) != part.npos; });
  }
  bool fenced() const {
    return std::any_of(out_.notices.begin(), out_.notices.end(), [](const Notice& n) {
      const auto* over = std::get_if<JobOver>(&n);
      return over != nullptr && over->fenced;
    });
  }
  void link(std::initializer_list<uint32_t> peers) {
    for (const uint32_t n : peers) on(PeerUp{NodeId{n}});
  }
  void on(Event event) {
    if (const auto* stored = std::get_if<MembershipStored>(&event)) {
      generation_ = std::max(generation_, stored->membership.generation);
    }
    machine_->on(event, now_, out_);
  }
  void say(uint32_t from, Kind kind, Bytes body) {
    on(MessageArrived{{NodeId{from}, NodeId{0}, Generation{1}, kind, std::move(body)}});
  }
  void beat(uint32_t from, uint64_t instance) {
    Heartbeat heartbeat;
    heartbeat.instance = instance;
    heartbeat.answers = UINT64_MAX;  // every roll call
    for (const uint32_t n : missed_) heartbeat.links.push_back({NodeId{n}, Reception::failed});
    on(MessageArrived{{NodeId{from}, NodeId{0}, generation_, Kind::heartbeat, heartbeat.encode()}});
  }
  // All the while, this node hears the peers in `heard`.
  void wait(Duration d, std::initializer_list<uint32_t> heard) {
    for (const Instant end = now_ + d; now_ < end;) {
      now_ = now_ + milliseconds(250);
      for (const uint32_t n : heard) beat(n, 10 + n);
      on(TimerFired{StateMachineId::cluster, 1});
    }
  }
  // Nodes and instances of the membership that is proposed: "0.10 1.11".
  std::string wanted() const {
    std::string text;
    if (out_.proposals.empty()) return text;
    for (const Member& m : out_.proposals.back().membership.members) {
      text += (text.empty() ? "" : " ") + std::to_string(m.node.value) + "." +
              std::to_string(m.instance);
    }
    return text;
  }

  std::unique_ptr<ClusterStateMachine> machine_;
  bool reads_ = false;  // its data, when it begins
  MembershipStorage storage_ = MembershipStorage::store;
  Generation generation_;         // of the peers
  std::vector<uint32_t> missed_;  // by the peers, as their heartbeats say
  Instant now_;
  Outbox out_;
};

const JobOver* end_of(const Outbox& out) {
  for (const Notice& n : out.notices) {
    if (const auto* over = std::get_if<JobOver>(&n)) return over;
  }
  return nullptr;
}

TEST_F(InTheMembership, Who_cannot_connect_to_another_tells_the_leader_so_and_waits) {
  be(2);
  on(PeerUp{NodeId{0}});
  wait(seconds(9), {0});
  const auto told = [&] {
    return std::any_of(out_.sends.begin(), out_.sends.end(), [](const Outbox::Send& s) {
      return s.kind == Kind::heartbeat && s.to == NodeId{0} &&
             state_in(Heartbeat::decode(s.body)->links, NodeId{1}).inbound == Reception::failed;
    });
  };
  EXPECT_FALSE(told());
  wait(seconds(100), {0});
  EXPECT_TRUE(told());
  for (const Notice& notice : out_.notices) EXPECT_FALSE(std::holds_alternative<JobOver>(notice));
}

TEST_F(InTheMembership, A_joining_node_dials_a_long_silent_leader_again_and_then_gives_up) {
  be(3);
  on(PeerUp{NodeId{0}});
  out_.dials.clear();
  wait(seconds(59), {});
  EXPECT_TRUE(out_.dials.empty());
  wait(seconds(2), {});
  EXPECT_EQ(out_.hangups, std::vector{NodeId{0}});
  EXPECT_EQ(out_.dials.size(), 1u);
  EXPECT_EQ(end_of(out_), nullptr);
  wait(seconds(62), {});
  on(TimerFired{StateMachineId::cluster, 3});  // the end of the wait for the leader's verdict
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_FALSE(end_of(out_)->ok);
}

TEST_F(InTheMembership, A_leader_continues_without_those_to_whom_there_never_was_a_connection) {
  be(0);
  on(PeerUp{NodeId{1}});
  wait(seconds(9), {1});
  EXPECT_EQ(wanted(), "");
  missed_ = {2};
  wait(seconds(2), {1});
  EXPECT_EQ(wanted(), "0.10 1.11");
  EXPECT_EQ(out_.proposals.back().membership.run, "runs/x/7");  // as the first leader told
}

TEST_F(InTheMembership, Whoever_is_next_leads_when_there_never_was_a_connection_to_the_leader) {
  be(1, Generation{5});
  on(PeerUp{NodeId{2}});
  wait(seconds(9), {2});
  EXPECT_EQ(wanted(), "");
  missed_ = {0};
  wait(seconds(2), {2});
  EXPECT_EQ(wanted(), "1.11 2.12");
}

TEST_F(InTheMembership, A_new_leader_keeps_who_reports_a_node_that_it_misses_too) {
  be(1);
  link({0, 2});
  on(PeerLost{NodeId{2}, "closed"});
  Membership next = without_node_0();
  next.members.push_back({NodeId{3}, "tcp:a:1", 1, WorkerId{2}, 13});
  on(MembershipStored{next});
  link({3});
  missed_ = {2};
  beat(3, 13);
  EXPECT_EQ(wanted(), "1.11 3.13");
}

TEST_F(InTheMembership, Who_wants_to_come_in_where_a_member_was_is_not_forgotten_with_it) {
  be(0);
  on(PeerUp{NodeId{1}});
  on(PeerUp{NodeId{2}});
  ask_in(2, 20);
  beat(2, 20);  // so the member is gone
  missed_ = {2};
  beat(1, 11);
  EXPECT_EQ(wanted(), "0.10 1.11");
  Membership next = out_.proposals.back().membership;
  on(MembershipStored{next});
  for (const uint32_t n : {0, 1}) {
    on(MessageArrived{{NodeId{n}, NodeId{0}, next.generation, Kind::ready, Ready{}.encode()}});
  }
  EXPECT_EQ(wanted(), "0.10 1.11 2.20");
}

TEST_F(InTheMembership, What_others_did_before_this_node_began_is_not_forgotten) {
  be(1);
  on(PeerUp{NodeId{0}});
  on(PeerUp{NodeId{2}});
  say(2, Kind::blocks_done, BlocksDone{0, {{7, {1.0}}}}.encode());
  say(0, Kind::start, Start{}.encode());
  Membership next = without_node_0();
  next.begun = true;
  on(MembershipStored{next});
  on(WorkersStopped{});
  const auto ready = std::find_if(out_.sends.rbegin(), out_.sends.rend(),
                                  [](const auto& s) { return s.kind == Kind::ready; });
  ASSERT_NE(ready, out_.sends.rend());
  EXPECT_TRUE(Ready::decode(ready->body)->progress_log.has(7));
}

TEST_F(InTheMembership, Who_asks_to_lead_learns_that_the_leader_has_begun_after_all) {
  be(1);
  link({0, 2});
  wait(seconds(4), {2});  // the leader is frozen, and the store away
  EXPECT_EQ(wanted(), "1.11 2.12");
  EXPECT_FALSE(out_.proposals.back().membership.begun);
  say(0, Kind::start, Start{}.encode());
  wait(seconds(2), {2});
  EXPECT_EQ(wanted(), "1.11 2.12");
  EXPECT_TRUE(out_.proposals.back().membership.begun);  // else what was done since would be lost
}

TEST_F(InTheMembership, Who_asks_to_lead_stops_asking_when_the_leader_is_heard_again) {
  be(1);
  link({0, 2});
  wait(seconds(4), {2});  // the leader is frozen, and the store away
  out_.proposals.clear();
  wait(seconds(5), {0, 2});
  EXPECT_TRUE(out_.proposals.empty());
}

TEST_F(InTheMembership,
       A_leader_that_hears_nobody_proposes_nothing_and_ends_when_its_patience_does) {
  be(0);
  link({1, 2});
  wait(ClusterOptions().patience, {});
  EXPECT_EQ(end_of(out_), nullptr);
  wait(seconds(5), {});
  EXPECT_TRUE(out_.proposals.empty());
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_EQ(exit_status(*end_of(out_)), kAgainStatus);
}

TEST_F(InTheMembership, The_successor_of_a_failed_leader_may_end_the_job) {
  be(2);
  link({0, 1});
  on(PeerLost{NodeId{0}, "it has closed the connection"});
  End end;
  end.reason = "too few nodes are left";
  end.early = true;
  say(1, Kind::end, end.encode());
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_EQ(end_of(out_)->reason, end.reason);
  EXPECT_EQ(exit_status(*end_of(out_)), kAgainStatus);
  EXPECT_EQ(out_.sends.back().kind, Kind::finished);
  EXPECT_EQ(out_.sends.back().to, NodeId{1});
}

TEST_F(InTheMembership, A_node_that_is_preempted_does_not_wait_long_for_a_quorum) {
  be(1);
  link({0, 2});
  wait(seconds(5), {});
  on(LeaveAsked{});
  wait(seconds(15), {});
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_EQ(exit_status(*end_of(out_)), kAgainStatus);
}

TEST_F(InTheMembership, A_leader_that_keeps_the_membership_ends_when_it_hears_of_less_than_half) {
  storage_ = MembershipStorage::leader;
  be(0);
  link({1, 2});
  wait(seconds(3), {});
  const auto end = std::ranges::find(out_.sends, Kind::end, &Outbox::Send::kind);
  ASSERT_NE(end, out_.sends.end());
  EXPECT_TRUE(End::decode(end->body)->reason.starts_with(kCutOff));
}

TEST_F(InTheMembership, A_member_that_is_replaced_within_one_change_is_dialled_at_its_new_address) {
  be(2);
  link({0, 1});
  on(PeerLost{NodeId{1}, "gone"});
  Membership next = three(Generation{2});
  next.members[1].instance = 21;
  next.members[1].address = "tcp:b:2";
  on(MembershipStored{next});
  EXPECT_EQ(out_.dials.back().address, "tcp:b:2");
}

TEST_F(InTheMembership, The_time_in_which_a_node_was_frozen_is_not_time_without_the_store) {
  be(1);
  on(PeerUp{NodeId{0}});
  on(PeerUp{NodeId{2}});
  wait(seconds(1), {0, 2});
  on(StoreLost{"away"});
  on(PeerLost{NodeId{2}, "gone"});
  const auto over = [&] {
    return std::any_of(out_.notices.begin(), out_.notices.end(),
                       [](const Notice& n) { return std::holds_alternative<JobOver>(n); });
  };
  now_ = now_ + seconds(60);
  wait(ClusterOptions().patience - seconds(1), {0});
  EXPECT_FALSE(over());
  wait(seconds(2), {0});
  EXPECT_TRUE(over());
}

TEST_F(InTheMembership, When_the_membership_of_dead_processes_is_forgotten_the_job_begins_anew) {
  be(0, Generation{7}, 90);  // of other processes, one of which was node 0
  wait(seconds(11), {});
  EXPECT_TRUE(said("to drop the earlier process of node 0"));
  EXPECT_TRUE(out_.proposals.empty());
  ask_in(1, 11);  // it has heard before this node that the membership is lost
  on(MembershipStored{Membership{}});
  wait(seconds(2), {});
  on(MembershipStored{three(Generation{1007}, 90)});  // some of them are alive
  on(MembershipStored{Membership{}});
  wait(seconds(2), {});
  EXPECT_TRUE(out_.sends.empty());
  wait(seconds(5), {});
  ask_in(0, 10);
  ask_in(2, 12);
  EXPECT_EQ(wanted(), "0.10 1.11 2.12");
  EXPECT_EQ(out_.proposals.back().membership.run, "runs/x/8");
}

TEST_F(InTheMembership, Who_asks_before_this_node_knows_that_it_leads_is_heard_once_it_does) {
  be(1);
  link({0, 2});
  on(PeerUp{NodeId{3}});
  ask_in(3, 13);
  say(2, Kind::ask_leave, AskLeave{}.encode());
  EXPECT_TRUE(out_.proposals.empty());
  Membership next = without_node_0();
  next.begun = true;
  on(MembershipStored{next});
  Ready ready;
  ready.progress_log.history().begun(three(Generation{1}), 0, 0, {});
  for (const uint32_t n : {1u, 2u}) {
    on(MessageArrived{{NodeId{n}, NodeId{1}, Generation{2}, Kind::ready, ready.encode()}});
  }
  wait(seconds(1), {2, 3});
  EXPECT_EQ(wanted(), "1.11 2.12 3.13");
  EXPECT_TRUE(said("node 2 wants to leave"));
}

TEST_F(InTheMembership, What_somebody_asked_for_who_is_gone_is_forgotten) {
  be(1);
  link({0, 2});
  on(PeerUp{NodeId{3}});
  ask_in(3, 13);
  on(PeerLost{NodeId{3}, "gone"});
  on(MembershipStored{without_node_0()});
  for (const uint32_t n : {1u, 2u}) {
    on(MessageArrived{{NodeId{n}, NodeId{1}, Generation{2}, Kind::ready, Ready{}.encode()}});
  }
  wait(seconds(1), {2});
  EXPECT_TRUE(out_.proposals.empty());
}

TEST_F(InTheMembership,
       A_store_that_has_lost_the_membership_is_told_it_again_and_one_of_another_job_is_not) {
  be(0, Generation{1});
  link({1, 2});
  for (uint32_t n = 0; n < 3; ++n) say(n, Kind::ready, Ready{}.encode());
  say(0, Kind::start, Start{}.encode());
  on(MembershipStored{Membership{}});
  ASSERT_EQ(out_.proposals.size(), 1u);
  EXPECT_EQ(out_.proposals[0].after, Generation{0});
  EXPECT_EQ(out_.proposals[0].membership.generation, Generation{4000});
  EXPECT_TRUE(said("the membership store has lost the membership"));
  on(MembershipStored{three(Generation{2})});  // others may not have heard of it yet
  on(WorkersStopped{});
  on(MembershipStored{Membership{}});
  ASSERT_EQ(out_.proposals.size(), 2u);
  EXPECT_EQ(out_.proposals[1].membership.generation, Generation{8000});
  on(MembershipStored{three(Generation{0}, 50)});
  EXPECT_EQ(out_.proposals.size(), 2u);
}

// The store forgets twice, and meanwhile the job has gone on under what the first one told.
TEST_F(InTheMembership,
       No_two_nodes_tell_the_store_a_membership_again_with_generations_that_may_meet) {
  std::vector<uint32_t> told;
  for (const uint32_t self : {1u, 0u}) {
    out_ = {};
    be(self, Generation{self == 1 ? 5u : 2u});  // node 0 was frozen since
    if (self == 1) on(PeerLost{NodeId{0}, "gone"});
    out_.proposals.clear();
    for (int i = 0; i < 2; ++i) on(MembershipStored{Membership{}});
    for (const auto& p : out_.proposals) told.push_back(p.membership.generation.value);
  }
  ASSERT_EQ(told.size(), 4u);
  std::sort(told.begin(), told.end());
  for (size_t i = 1; i < told.size(); ++i) EXPECT_GE(told[i] - told[i - 1], 1000u);
}

TEST_F(InTheMembership, Where_the_leader_is_gone_too_whoever_knows_the_membership_tells_the_store) {
  be(1);
  link({0, 2});
  on(MembershipStored{Membership{}});
  EXPECT_TRUE(out_.proposals.empty());  // the leader will do it
  on(PeerLost{NodeId{0}, "gone"});
  out_.proposals.clear();
  on(MembershipStored{Membership{}});
  ASSERT_EQ(out_.proposals.size(), 1u);
  EXPECT_EQ(out_.proposals[0].membership.generation, Generation{1000});
  EXPECT_EQ(wanted(), "0.10 1.11 2.12");
  on(MembershipStored{out_.proposals[0].membership});
  wait(seconds(2), {2});
  EXPECT_EQ(wanted(), "1.11 2.12");
}

TEST_F(InTheMembership, Where_the_job_has_begun_anew_who_is_of_the_one_before_is_out) {
  be(1);
  on(MembershipStored{three(Generation{1})});
  EXPECT_FALSE(fenced());
  on(MembershipStored{three(Generation{1}, 50)});
  EXPECT_TRUE(fenced());
}

TEST_F(InTheMembership, Who_slept_through_the_end_of_the_job_ends_and_tells_the_store_nothing) {
  for (const uint32_t self : {0u, 2u, 3u}) {  // the last one waits to join
    for (const bool finished : {true, false}) {
      out_ = {};
      be(self, Generation{4});
      on(MembershipStored{Membership{.generation = Generation{5}, .finished = finished}});
      ASSERT_NE(end_of(out_), nullptr) << self;
      EXPECT_TRUE(end_of(out_)->left);
      EXPECT_EQ(exit_status(*end_of(out_)), finished ? kDoneStatus : kEarlyStatus);
      EXPECT_TRUE(out_.proposals.empty());
    }
  }
}

TEST_F(InTheMembership, Where_a_job_has_ended_well_another_one_may_begin) {
  ClusterOptions options;
  options.nodes = 2;
  options.address = options.rendezvous = "tcp:a:1";
  options.survives_failures = true;
  options.membership_storage = MembershipStorage::store;
  machine_ = std::make_unique<ClusterStateMachine>(options);
  on(TimerFired{StateMachineId::cluster, 0});
  on(MembershipStored{Membership{Generation{5}, {}}});
  ASSERT_FALSE(out_.sends.empty());
  EXPECT_EQ(out_.sends[0].kind, Kind::join);
  EXPECT_EQ(end_of(out_), nullptr);
}

TEST_F(InTheMembership, Where_another_run_has_the_store_a_job_continues_until_somebody_is_missed) {
  be(0, Generation{7});
  link({1, 2});
  on(MembershipStored{three(Generation{2}, 50)});
  wait(seconds(5), {1, 2});
  EXPECT_TRUE(out_.proposals.empty());
  EXPECT_FALSE(fenced());
  on(PeerLost{NodeId{2}, "gone"});
  wait(seconds(1), {1});
  EXPECT_TRUE(fenced());
}

struct Boom : Fail {
  Boom(uint32_t of, bool only) {
    worker = WorkerId{of};
    text = "boom";
    alone = only;
  }
};

TEST_F(InTheMembership, A_newcomer_hears_the_end_from_a_leader_whom_it_does_not_know_yet) {
  be(3, Generation{4});
  on(PeerUp{NodeId{1}});
  say(1, Kind::end, End{false, 0, "all is lost", false}.encode());
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_EQ(end_of(out_)->reason, "all is lost");
}

TEST_F(InTheMembership, A_leader_whose_worker_fails_alone_goes_and_tells_nobody_to_end) {
  for (const bool alone : {true, false}) {
    out_ = {};
    be(0);
    link({1, 2});
    Boom fail(0, alone);
    on(CallPosted{&fail});
    const bool told = std::any_of(out_.sends.begin(), out_.sends.end(),
                                  [](const auto& s) { return s.kind == Kind::end; });
    EXPECT_EQ(told, !alone);
    if (!alone) continue;
    ASSERT_NE(end_of(out_), nullptr);
    EXPECT_TRUE(end_of(out_)->alone);
    EXPECT_EQ(end_of(out_)->reason, "node 0, worker 0: boom");
  }
}

TEST_F(InTheMembership,
       Another_node_whose_worker_fails_alone_tells_the_leader_and_goes_when_it_is_out) {
  be(2);
  link({0, 1});
  Boom fail(2, true);
  on(CallPosted{&fail});
  ASSERT_FALSE(out_.sends.empty());
  const auto told = Failed::decode(out_.sends.back().body);
  ASSERT_TRUE(told);
  EXPECT_EQ(told->what, Failed::What::alone);
  EXPECT_EQ(end_of(out_), nullptr);
  Membership membership = three(Generation{2});
  membership.members.pop_back();
  on(MembershipStored{membership});
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_TRUE(end_of(out_)->alone);
  EXPECT_EQ(end_of(out_)->reason, "node 2, worker 2: boom");
}

TEST_F(InTheMembership, A_leader_continues_without_a_node_whose_worker_failed_alone) {
  be(0);
  link({1, 2});
  say(2, Kind::failed, Failed{Failed::What::alone, 7, "boom"}.encode());  // there is no node 7
  EXPECT_EQ(wanted(), "0.10 1.11");
  EXPECT_TRUE(said("node 2, worker 7: boom"));
}

TEST_F(InTheMembership, A_running_job_takes_a_node_in_when_it_has_read_its_data) {
  be(0);
  link({1, 2});
  for (uint32_t n = 0; n < 3; ++n) say(n, Kind::ready, Ready{}.encode());
  ask_in(3, 13, true);
  EXPECT_EQ(wanted(), "");
  ask_in(3, 13);
  EXPECT_EQ(wanted(), "0.10 1.11 2.12 3.13");
}

TEST_F(InTheMembership, A_running_job_refuses_a_node_with_other_data) {
  be(0);
  link({1, 2});
  Ready ready;
  ready.data = {7, 900};
  for (uint32_t n = 0; n < 3; ++n) say(n, Kind::ready, ready.encode());
  ask_in(3, 13, false, {8, 890});
  EXPECT_EQ(wanted(), "");
  EXPECT_TRUE(said("node 3 has read other data than node 0"));
  ask_in(3, 13, false, {7, 900});
  EXPECT_EQ(wanted(), "0.10 1.11 2.12 3.13");
}

TEST_F(InTheMembership, A_node_that_joins_a_running_job_asks_again_when_it_has_read_its_data) {
  reads_ = true;
  be(3, Generation{4});
  on(PeerUp{NodeId{0}});
  ASSERT_EQ(out_.sends.size(), 1u);
  EXPECT_TRUE(Join::decode(out_.sends[0].body)->is_loading_data);
  on(Prepared{});
  ASSERT_EQ(out_.sends.size(), 2u);
  EXPECT_FALSE(Join::decode(out_.sends[1].body)->is_loading_data);
}

TEST_F(InTheMembership, A_node_that_is_asked_to_leave_while_it_reads_does_so_alone) {
  reads_ = true;
  be(0);
  link({1, 2});
  say(2, Kind::ask_leave, AskLeave{}.encode());
  EXPECT_EQ(wanted(), "0.10 1.11");
  const Membership next = out_.proposals.back().membership;
  for (const uint32_t self : {0u, 2u, 3u}) {  // the leader, a member, and one that is to join
    out_ = {};
    be(self);
    link({1});
    on(LeaveAsked{});
    if (self == 2) on(MembershipStored{next});
    ASSERT_NE(end_of(out_), nullptr) << self;
    EXPECT_TRUE(end_of(out_)->ok && end_of(out_)->left);
  }
}

TEST_F(InTheMembership, A_node_that_was_asked_to_leave_and_then_leads_does_not_stop_the_job) {
  be(1);
  link({0, 2});
  on(LeaveAsked{});
  on(MembershipStored{without_node_0()});
  ASSERT_NE(end_of(out_), nullptr);
  EXPECT_TRUE(end_of(out_)->left);
}

// Node 0 leads, and its tables have asked for rebalancing before the work began.
class Rebalancing : public InTheMembership {
 protected:
  void ask(const Membership& membership = three(Generation{2})) {
    be(0);
    link({1, 2});
    on(MembershipStored{membership});
    on(Notice{RebalanceReady{}});
    wait(seconds(1), {1, 2});
    EXPECT_TRUE(out_.proposals.empty()) << "the work has not begun";
    start(membership);
  }
  void start(const Membership& membership) {
    Ready ready;
    ready.needs_leaving_nodes = !membership.leaving.empty();
    for (uint32_t n = 0; n < 3; ++n) tell(n, Kind::ready, ready.encode());
    tell(0, Kind::start, Start{.needs_leaving_nodes = ready.needs_leaving_nodes}.encode());
  }
  void tell(uint32_t from, Kind kind, Bytes body) {
    on(MessageArrived{{NodeId{from}, NodeId{0}, generation_, kind, std::move(body)}});
  }
  // What is proposed within the next seconds.
  std::string proposed() {
    out_.proposals.clear();
    wait(seconds(3), {1, 2});
    EXPECT_EQ(end_of(out_), nullptr);
    return wanted();
  }
  void defer(bool begins) {
    DeferRebalancing call(begins);
    on(CallPosted{&call});
  }

  static constexpr const char* kSameMembers = "0.10 1.11 2.12";
};

TEST_F(Rebalancing, It_takes_one_generation_with_the_same_members) {
  ask();
  ASSERT_EQ(proposed(), kSameMembers);
  const Membership next = out_.proposals.back().membership;
  EXPECT_EQ(next.generation, Generation{3});
  EXPECT_TRUE(next.begun);
  on(MembershipStored{next});
  on(WorkersStopped{});
  EXPECT_EQ(out_.lines.size(), 1u) << "although the proposal was repeated";
  EXPECT_TRUE(said("rebalancing the tables"));
  start(three(Generation{3}));
  EXPECT_EQ(proposed(), "");
}

TEST_F(Rebalancing, Another_change_of_the_membership_replaces_it) {
  ask();
  on(MembershipStored{three(Generation{3})});
  on(WorkersStopped{});
  start(three(Generation{3}));
  EXPECT_EQ(proposed(), "");
}

TEST_F(Rebalancing, It_waits_for_the_store_without_ever_ending_the_job) {
  ask();
  on(StoreLost{"no answer"});
  wait(ClusterOptions().patience, {1, 2});
  EXPECT_EQ(proposed(), "");
  EXPECT_FALSE(machine_->take_blocked_job());
  on(MembershipStored{three(Generation{2})});
  EXPECT_EQ(proposed(), kSameMembers);
}

TEST_F(Rebalancing, It_waits_while_results_are_saved) {
  ask();
  defer(true), defer(true), defer(false);
  EXPECT_EQ(proposed(), "");
  defer(false);
  EXPECT_EQ(proposed(), kSameMembers);
}

TEST_F(Rebalancing, It_waits_while_leaving_nodes_are_needed) {
  Membership membership = three(Generation{2});
  membership.leaving = {membership.members.back()};
  membership.members.pop_back();
  ask(membership);
  EXPECT_EQ(proposed(), "");
  for (uint32_t n = 0; n < 3; ++n) tell(n, Kind::ready, Ready{}.encode());
  ASSERT_EQ(proposed(), "0.10 1.11");
  EXPECT_TRUE(out_.proposals.back().membership.leaving.empty());
}

TEST_F(Rebalancing, A_job_that_is_shutting_down_does_without_it) {
  ask();
  tell(1, Kind::ask_leave, AskLeave{.whole_job = true}.encode());
  EXPECT_EQ(proposed(), "");
}

TEST_F(InTheMembership, When_only_those_are_left_who_have_not_worked_the_job_ends) {
  be(1);
  Membership membership{Generation{3}, {{NodeId{1}, "tcp:a:1", 1, WorkerId{0}, 11}}};
  membership.begun = true;
  on(MembershipStored{membership});
  on(MessageArrived{{NodeId{1}, NodeId{1}, Generation{3}, Kind::ready, Ready{}.encode()}});
  ASSERT_EQ(out_.sends.back().kind, Kind::end);
  const auto end = End::decode(out_.sends.back().body);
  EXPECT_FALSE(end->ok);
  EXPECT_NE(end->reason.find("continue from the last checkpoint with --resume"), std::string::npos);
}

}  // namespace
}  // namespace hemiola
