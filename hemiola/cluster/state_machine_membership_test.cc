// Tests how a node handles changes of the membership, which it learns of from the membership store
// and from its peers.
#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <string>

#include "hemiola/cluster/failures/verdict.h"
#include "hemiola/cluster/state_machine.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {
namespace {

// Runs one node of a three-node job that survives failures. The test plays the peers and the store.
class ClusterMembership : public testing::Test {
 protected:
  static Membership three_members(Generation generation, uint64_t first_instance = 10) {
    Membership membership{generation, {}};
    membership.run = "runs/x/7";
    for (uint32_t n = 0; n < 3; ++n) {
      membership.members.push_back({NodeId{n}, "tcp:a:1", 1, WorkerId{n}, first_instance + n});
    }
    return membership;
  }
  void start_node(uint32_t self, Generation generation = Generation{1},
                  uint64_t first_instance = 10) {
    ClusterOptions options;
    options.self = NodeId{self};
    options.nodes = 3;
    options.max_nodes = 4;
    options.address = options.rendezvous = "tcp:a:1";
    options.instance = 10 + self;
    options.survives_failures = true;
    options.on_silence = OnSilence::remove;
    options.run = "runs/x/8";
    options.loads_data_first = loads_data_first_;
    machine_ = std::make_unique<ClusterStateMachine>(options);
    on(TimerFired{StateMachineId::cluster, 0});
    generation_ = {};
    on(MembershipStored{three_members(generation, first_instance)});
  }
  static Membership without_node_0() {
    Membership membership = three_members(Generation{2});
    membership.members.erase(membership.members.begin());
    for (Member& m : membership.members) m.first_worker.value -= 1;
    return membership;
  }
  void request_join(uint32_t node, uint64_t instance, bool is_loading_data = false,
                    DataFingerprint data = {}) {
    Join join;
    join.rank = NodeId{node}, join.nodes = 3, join.workers = 1, join.instance = instance;
    join.address = "tcp:a:1";
    join.is_loading_data = is_loading_data;
    join.data = data;
    receive(node, Kind::join, encode(join));
  }
  bool logged(const std::string& part) const {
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
    if (std::holds_alternative<StoreLost>(event)) peers_access_ = StoreAccess::none;
    if (std::holds_alternative<MembershipStored>(event)) peers_access_ = StoreAccess::direct;
    machine_->on(event, now_, out_);
  }
  void receive(uint32_t from, Kind kind, Bytes body) {
    on(MessageArrived{{NodeId{from}, NodeId{0}, Generation{1}, kind, std::move(body)}});
  }
  void receive_heartbeat(uint32_t from, uint64_t instance) {
    Heartbeat heartbeat;
    heartbeat.instance = instance;
    heartbeat.store_access = peers_access_;
    heartbeat.answers = UINT64_MAX;  // answers every roll call
    for (const uint32_t n : suspects_) heartbeat.links.push_back({NodeId{n}, Reception::failed});
    on(MessageArrived{{NodeId{from}, NodeId{0}, generation_, Kind::heartbeat, encode(heartbeat)}});
  }
  // Advances time by `d`, during which this node receives heartbeats from `sending_peers`.
  void wait(Duration d, std::initializer_list<uint32_t> sending_peers) {
    for (const Instant end = now_ + d; now_ < end;) {
      now_ = now_ + milliseconds(250);
      for (const uint32_t n : sending_peers) receive_heartbeat(n, 10 + n);
      on(TimerFired{StateMachineId::cluster, 1});
    }
  }
  // The members of the latest proposal, each as node.instance, for example "0.10 1.11".
  std::string proposed_members() const {
    std::string text;
    if (out_.proposals.empty()) return text;
    for (const Member& m : out_.proposals.back().membership.members) {
      text += (text.empty() ? "" : " ") + std::to_string(m.node.value) + "." +
              std::to_string(m.instance);
    }
    return text;
  }

  std::unique_ptr<ClusterStateMachine> machine_;
  StoreAccess peers_access_ = StoreAccess::direct;  // the store is away for all nodes or for none
  bool loads_data_first_ = false;
  Generation generation_;           // of the peers
  std::vector<uint32_t> suspects_;  // the nodes that the peers report as failed
  Instant now_;
  Outbox out_;
};

const JobOver* find_job_over(const Outbox& out) {
  for (const Notice& n : out.notices) {
    if (const auto* over = std::get_if<JobOver>(&n)) return over;
  }
  return nullptr;
}

TEST_F(ClusterMembership, A_node_that_cannot_connect_to_a_peer_reports_it_to_the_leader_and_waits) {
  start_node(2);
  on(PeerUp{NodeId{0}});
  wait(seconds(9), {0});
  const auto has_reported = [&] {
    return std::any_of(out_.sends.begin(), out_.sends.end(), [](const Outbox::Send& s) {
      return s.kind == Kind::heartbeat && s.to == NodeId{0} &&
             state_in(try_decode<Heartbeat>(s.body)->links, NodeId{1}).inbound == Reception::failed;
    });
  };
  EXPECT_FALSE(has_reported());
  wait(seconds(100), {0});
  EXPECT_TRUE(has_reported());
  for (const Notice& notice : out_.notices) EXPECT_FALSE(std::holds_alternative<JobOver>(notice));
}

TEST_F(ClusterMembership, A_joining_node_says_once_why_it_waits_and_leaves_a_silence_to_members) {
  start_node(3);
  link({0});
  wait(seconds(45), {0});
  wait(seconds(10), {});
  EXPECT_EQ(std::ranges::count(out_.lines, Level::warning, &Outbox::Line::level), 1);
  EXPECT_TRUE(logged("node 3 has waited 10 s to be admitted; that happens between two steps"));
}

TEST_F(ClusterMembership, A_joining_node_dials_a_long_silent_leader_again_and_then_gives_up) {
  start_node(3);
  on(PeerUp{NodeId{0}});
  out_.dials.clear();
  wait(seconds(59), {});
  EXPECT_TRUE(out_.dials.empty());
  wait(seconds(2), {});
  EXPECT_EQ(out_.hangups, std::vector{NodeId{0}});
  EXPECT_EQ(out_.dials.size(), 1u);
  EXPECT_EQ(find_job_over(out_), nullptr);
  wait(seconds(62), {});
  on(TimerFired{StateMachineId::cluster, 3});  // the end of the wait for the leader's verdict
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_FALSE(find_job_over(out_)->ok);
}

TEST_F(ClusterMembership, The_leader_removes_a_member_that_never_connected) {
  start_node(0);
  on(PeerUp{NodeId{1}});
  wait(seconds(9), {1});
  EXPECT_EQ(proposed_members(), "");
  suspects_ = {2};
  wait(seconds(2), {1});
  EXPECT_EQ(proposed_members(), "0.10 1.11");
  EXPECT_EQ(out_.proposals.back().membership.run, "runs/x/7");  // as set by the first leader
}

TEST_F(ClusterMembership, The_next_member_takes_over_from_a_leader_that_never_connected) {
  start_node(1, Generation{5});
  on(PeerUp{NodeId{2}});
  wait(seconds(9), {2});
  EXPECT_EQ(proposed_members(), "");
  suspects_ = {0};
  wait(seconds(2), {2});
  EXPECT_EQ(proposed_members(), "1.11 2.12");
}

TEST_F(ClusterMembership,
       A_new_leader_that_also_lost_a_reported_node_removes_it_and_keeps_the_reporter) {
  start_node(1);
  link({0, 2});
  on(PeerLost{NodeId{2}, "closed"});
  Membership next = without_node_0();
  next.members.push_back({NodeId{3}, "tcp:a:1", 1, WorkerId{2}, 13});
  on(MembershipStored{next});
  link({3});
  suspects_ = {2};
  receive_heartbeat(3, 13);
  EXPECT_EQ(proposed_members(), "1.11 3.13");
}

TEST_F(ClusterMembership, A_join_request_survives_the_removal_of_the_member_with_the_same_node_id) {
  start_node(0);
  on(PeerUp{NodeId{1}});
  on(PeerUp{NodeId{2}});
  request_join(2, 20);
  receive_heartbeat(2, 20);  // a new instance, so the old member has failed
  suspects_ = {2};
  receive_heartbeat(1, 11);
  EXPECT_EQ(proposed_members(), "0.10 1.11");
  Membership next = out_.proposals.back().membership;
  on(MembershipStored{next});
  for (const uint32_t n : {0, 1}) {
    on(MessageArrived{{NodeId{n}, NodeId{0}, next.generation, Kind::ready, encode(Ready{})}});
  }
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.20");
}

TEST_F(ClusterMembership,
       Blocks_reported_as_done_before_this_node_started_stay_in_its_progress_log) {
  start_node(1);
  on(PeerUp{NodeId{0}});
  on(PeerUp{NodeId{2}});
  receive(2, Kind::blocks_done, encode(BlocksDone{0, {{7, {1.0}}}}));
  receive(0, Kind::start, encode(Start{}));
  Membership next = without_node_0();
  next.begun = true;
  on(MembershipStored{next});
  on(WorkersStopped{});
  const auto ready = std::find_if(out_.sends.rbegin(), out_.sends.rend(),
                                  [](const auto& s) { return s.kind == Kind::ready; });
  ASSERT_NE(ready, out_.sends.rend());
  EXPECT_TRUE(try_decode<Ready>(ready->body)->progress_log.has(7));
}

TEST_F(ClusterMembership, A_takeover_proposal_is_updated_when_the_old_leader_starts_training) {
  start_node(1);
  link({0, 2});
  wait(seconds(4), {2});  // the leader is frozen, and the store does not answer
  EXPECT_EQ(proposed_members(), "1.11 2.12");
  EXPECT_FALSE(out_.proposals.back().membership.begun);
  receive(0, Kind::start, encode(Start{}));
  wait(seconds(2), {2});
  EXPECT_EQ(proposed_members(), "1.11 2.12");
  EXPECT_TRUE(out_.proposals.back().membership.begun);  // otherwise finished work would be lost
}

TEST_F(ClusterMembership,
       A_node_stops_proposing_a_takeover_when_the_heartbeats_of_the_leader_resume) {
  start_node(1);
  link({0, 2});
  wait(seconds(4), {2});  // the leader is frozen, and the store does not answer
  out_.proposals.clear();
  wait(seconds(5), {0, 2});
  EXPECT_TRUE(out_.proposals.empty());
}

TEST_F(ClusterMembership,
       A_leader_whose_peers_are_all_silent_proposes_nothing_and_ends_after_a_timeout) {
  start_node(0);
  link({1, 2});
  wait(ClusterOptions().patience, {});
  EXPECT_EQ(find_job_over(out_), nullptr);
  wait(seconds(5), {});
  EXPECT_TRUE(out_.proposals.empty());
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_EQ(exit_status(*find_job_over(out_)), kRetryStatus);
}

TEST_F(ClusterMembership, The_successor_of_a_failed_leader_may_end_the_job) {
  start_node(2);
  link({0, 1});
  on(PeerLost{NodeId{0}, "it has closed the connection"});
  End end;
  end.reason = "too few nodes are left";
  end.early = true;
  receive(1, Kind::end, encode(end));
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_EQ(find_job_over(out_)->reason, end.reason);
  EXPECT_EQ(exit_status(*find_job_over(out_)), kRetryStatus);
  EXPECT_EQ(out_.sends.back().kind, Kind::finished);
  EXPECT_EQ(out_.sends.back().to, NodeId{1});
}

TEST_F(ClusterMembership, A_node_that_is_preempted_does_not_wait_long_for_a_quorum) {
  start_node(1);
  link({0, 2});
  wait(seconds(5), {});
  on(LeaveAsked{});
  wait(seconds(15), {});
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_EQ(exit_status(*find_job_over(out_)), kRetryStatus);
}

TEST_F(ClusterMembership,
       A_member_that_is_replaced_within_one_change_is_dialled_at_its_new_address) {
  start_node(2);
  link({0, 1});
  on(PeerLost{NodeId{1}, "gone"});
  Membership next = three_members(Generation{2});
  next.members[1].instance = 21;
  next.members[1].address = "tcp:b:2";
  on(MembershipStored{next});
  EXPECT_EQ(out_.dials.back().address, "tcp:b:2");
}

TEST_F(ClusterMembership,
       The_time_in_which_a_node_was_frozen_does_not_count_as_an_outage_of_the_store) {
  start_node(1);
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

TEST_F(ClusterMembership,
       A_new_run_begins_once_the_store_has_dropped_the_membership_of_failed_processes) {
  start_node(0, Generation{7}, 90);  // a membership of earlier processes, including a node 0
  wait(seconds(11), {});
  EXPECT_TRUE(logged("to drop the earlier process of node 0"));
  EXPECT_TRUE(out_.proposals.empty());
  request_join(1, 11);  // node 1 has learnt before this node that the membership is lost
  on(MembershipStored{Membership{}});
  wait(seconds(2), {});
  on(MembershipStored{three_members(Generation{1007}, 90)});  // some of them are still running
  on(MembershipStored{Membership{}});
  wait(seconds(2), {});
  EXPECT_TRUE(out_.sends.empty());
  wait(seconds(5), {});
  request_join(0, 10);
  request_join(2, 12);
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12");
  EXPECT_EQ(out_.proposals.back().membership.run, "runs/x/8");
}

TEST_F(ClusterMembership,
       Requests_that_arrive_before_a_node_knows_that_it_leads_are_handled_afterwards) {
  start_node(1);
  link({0, 2});
  on(PeerUp{NodeId{3}});
  request_join(3, 13);
  receive(2, Kind::ask_leave, encode(AskLeave{}));
  EXPECT_TRUE(out_.proposals.empty());
  Membership next = without_node_0();
  next.begun = true;
  on(MembershipStored{next});
  Ready ready;
  ready.progress_log.history().begun(three_members(Generation{1}), 0, 0, {});
  for (const uint32_t n : {1u, 2u}) {
    on(MessageArrived{{NodeId{n}, NodeId{1}, Generation{2}, Kind::ready, encode(ready)}});
  }
  wait(seconds(1), {2, 3});
  EXPECT_EQ(proposed_members(), "1.11 2.12 3.13");
  EXPECT_TRUE(logged("node 2 has asked to leave"));
}

TEST_F(ClusterMembership, A_deferred_join_request_is_dropped_when_its_sender_disconnects) {
  start_node(1);
  link({0, 2});
  on(PeerUp{NodeId{3}});
  request_join(3, 13);
  on(PeerLost{NodeId{3}, "gone"});
  on(MembershipStored{without_node_0()});
  for (const uint32_t n : {1u, 2u}) {
    on(MessageArrived{{NodeId{n}, NodeId{1}, Generation{2}, Kind::ready, encode(Ready{})}});
  }
  wait(seconds(1), {2});
  EXPECT_TRUE(out_.proposals.empty());
}

TEST_F(ClusterMembership,
       A_lost_membership_is_restored_unless_the_store_holds_that_of_another_run) {
  start_node(0, Generation{1});
  link({1, 2});
  for (uint32_t n = 0; n < 3; ++n) receive(n, Kind::ready, encode(Ready{}));
  receive(0, Kind::start, encode(Start{}));
  on(MembershipStored{Membership{}});
  ASSERT_EQ(out_.proposals.size(), 1u);
  EXPECT_EQ(out_.proposals[0].after, Generation{0});
  EXPECT_EQ(out_.proposals[0].membership.generation, Generation{4000});
  EXPECT_TRUE(logged("the membership store has lost the membership"));
  on(MembershipStored{three_members(Generation{2})});  // the others may not know it yet
  on(WorkersStopped{});
  on(MembershipStored{Membership{}});
  ASSERT_EQ(out_.proposals.size(), 2u);
  EXPECT_EQ(out_.proposals[1].membership.generation, Generation{8000});
  on(MembershipStored{three_members(Generation{1}, 50)});
  EXPECT_EQ(out_.proposals.size(), 2u);
}

// The store may lose the membership twice. In between, the job can advance from the generation that
// was restored first, so restored generations must be far apart.
TEST_F(ClusterMembership, Restored_memberships_get_generations_that_are_at_least_1000_apart) {
  std::vector<uint32_t> restored;
  for (const uint32_t self : {1u, 0u}) {
    out_ = {};
    start_node(self, Generation{self == 1 ? 5u : 2u});  // node 0 has been frozen since generation 2
    if (self == 1) on(PeerLost{NodeId{0}, "gone"});
    out_.proposals.clear();
    for (int i = 0; i < 2; ++i) on(MembershipStored{Membership{}});
    for (const auto& p : out_.proposals) restored.push_back(p.membership.generation.value);
  }
  ASSERT_EQ(restored.size(), 4u);
  std::sort(restored.begin(), restored.end());
  for (size_t i = 1; i < restored.size(); ++i) EXPECT_GE(restored[i] - restored[i - 1], 1000u);
}

TEST_F(ClusterMembership, Another_member_restores_a_lost_membership_if_the_leader_is_lost_too) {
  start_node(1);
  link({0, 2});
  on(MembershipStored{Membership{}});
  EXPECT_TRUE(out_.proposals.empty());  // restoring it is left to the leader
  on(PeerLost{NodeId{0}, "gone"});
  out_.proposals.clear();
  on(MembershipStored{Membership{}});
  ASSERT_EQ(out_.proposals.size(), 1u);
  EXPECT_EQ(out_.proposals[0].membership.generation, Generation{1000});
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12");
  on(MembershipStored{out_.proposals[0].membership});
  wait(seconds(2), {2});
  EXPECT_EQ(proposed_members(), "1.11 2.12");
}

TEST_F(ClusterMembership, A_node_of_an_earlier_run_is_fenced_when_the_job_has_restarted) {
  start_node(1);
  on(MembershipStored{three_members(Generation{1})});
  EXPECT_FALSE(fenced());
  on(MembershipStored{three_members(Generation{1}, 50)});
  EXPECT_TRUE(fenced());
}

TEST_F(ClusterMembership, If_another_run_owns_the_store_the_job_continues_until_a_member_is_lost) {
  start_node(0, Generation{7});
  link({1, 2});
  on(MembershipStored{three_members(Generation{2}, 50)});
  wait(seconds(5), {1, 2});
  EXPECT_TRUE(out_.proposals.empty());
  EXPECT_FALSE(fenced());
  on(PeerLost{NodeId{2}, "gone"});
  wait(seconds(1), {1});
  EXPECT_TRUE(fenced());
}

struct WorkerFailureCall : Fail {
  WorkerFailureCall(uint32_t worker_id, bool fails_alone) {
    worker = WorkerId{worker_id};
    text = "boom";
    node_only = fails_alone;
  }
};

TEST_F(ClusterMembership,
       A_joining_node_accepts_the_end_of_the_job_from_a_leader_it_does_not_know_yet) {
  start_node(3, Generation{4});
  on(PeerUp{NodeId{1}});
  receive(1, Kind::end, encode(End{false, 0, "all is lost", false}));
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_EQ(find_job_over(out_)->reason, "all is lost");
}

TEST_F(ClusterMembership, A_leader_whose_worker_fails_alone_exits_without_ending_the_job) {
  for (const bool alone : {true, false}) {
    out_ = {};
    start_node(0);
    link({1, 2});
    WorkerFailureCall fail(0, alone);
    on(CallPosted{&fail});
    const bool sent_end = std::any_of(out_.sends.begin(), out_.sends.end(),
                                      [](const auto& s) { return s.kind == Kind::end; });
    EXPECT_EQ(sent_end, !alone);
    if (!alone) continue;
    ASSERT_NE(find_job_over(out_), nullptr);
    EXPECT_TRUE(find_job_over(out_)->node_only_failure);
    EXPECT_EQ(find_job_over(out_)->reason, "node 0, worker 0: boom");
  }
}

TEST_F(ClusterMembership,
       A_member_whose_worker_fails_alone_reports_it_and_exits_once_it_is_removed) {
  start_node(2);
  link({0, 1});
  WorkerFailureCall fail(2, true);
  on(CallPosted{&fail});
  ASSERT_FALSE(out_.sends.empty());
  const auto report = try_decode<Failed>(out_.sends.back().body);
  ASSERT_TRUE(report);
  EXPECT_EQ(report->what, Failed::What::node_only);
  EXPECT_EQ(find_job_over(out_), nullptr);
  Membership membership = three_members(Generation{2});
  membership.members.pop_back();
  on(MembershipStored{membership});
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_TRUE(find_job_over(out_)->node_only_failure);
  EXPECT_EQ(find_job_over(out_)->reason, "node 2, worker 2: boom");
}

TEST_F(ClusterMembership, A_leader_continues_without_a_node_whose_worker_failed_alone) {
  start_node(0);
  link({1, 2});
  receive(2, Kind::failed,
          encode(Failed{Failed::What::node_only, 7, "boom"}));  // 7 is a worker, not a node
  EXPECT_EQ(proposed_members(), "0.10 1.11");
  EXPECT_TRUE(logged("node 2, worker 7: boom"));
}

TEST_F(ClusterMembership, A_running_job_admits_a_node_only_after_it_has_loaded_its_data) {
  start_node(0);
  link({1, 2});
  for (uint32_t n = 0; n < 3; ++n) receive(n, Kind::ready, encode(Ready{}));
  request_join(3, 13, true);
  EXPECT_EQ(proposed_members(), "");
  request_join(3, 13);
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12 3.13");
}

TEST_F(ClusterMembership, A_running_job_refuses_a_node_with_different_data) {
  start_node(0);
  link({1, 2});
  Ready ready;
  ready.data = {7, 900};
  for (uint32_t n = 0; n < 3; ++n) receive(n, Kind::ready, encode(ready));
  request_join(3, 13, false, {8, 890});
  EXPECT_EQ(proposed_members(), "");
  EXPECT_TRUE(logged("node 3 has loaded different data from node 0"));
  request_join(3, 13, false, {7, 900});
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12 3.13");
}

TEST_F(ClusterMembership, A_joining_node_repeats_its_request_when_it_has_loaded_its_data) {
  loads_data_first_ = true;
  start_node(3, Generation{4});
  on(PeerUp{NodeId{0}});
  ASSERT_EQ(out_.sends.size(), 1u);
  EXPECT_TRUE(decode_join(out_.sends[0].body)->is_loading_data);
  on(Prepared{});
  ASSERT_EQ(out_.sends.size(), 2u);
  EXPECT_FALSE(decode_join(out_.sends[1].body)->is_loading_data);
}

TEST_F(ClusterMembership, A_node_that_has_failed_to_load_never_asks_to_be_admitted) {
  loads_data_first_ = true;
  start_node(3);
  on(Prepared{.error = "the tables do not fit into memory"});
  link({0});
  wait(seconds(1), {0});
  ASSERT_EQ(out_.sends.at(0).kind, Kind::join);
  EXPECT_TRUE(decode_join(out_.sends[0].body)->is_loading_data);
  EXPECT_TRUE(std::ranges::contains(out_.sends, Kind::failed, &Outbox::Send::kind));
}

TEST_F(ClusterMembership,
       A_node_that_is_asked_to_leave_while_loading_data_leaves_without_ending_the_job) {
  loads_data_first_ = true;
  start_node(0);
  link({1, 2});
  receive(2, Kind::ask_leave, encode(AskLeave{}));
  EXPECT_EQ(proposed_members(), "0.10 1.11");
  const Membership next = out_.proposals.back().membership;
  for (const uint32_t self : {0u, 2u, 3u}) {  // the leader, a member, and a joining node
    out_ = {};
    start_node(self);
    link({1});
    on(LeaveAsked{});
    if (self == 2) on(MembershipStored{next});
    ASSERT_NE(find_job_over(out_), nullptr) << self;
    EXPECT_TRUE(find_job_over(out_)->ok && find_job_over(out_)->left);
  }
}

TEST_F(ClusterMembership, A_node_that_was_asked_to_leave_and_then_leads_does_not_stop_the_job) {
  start_node(1);
  link({0, 2});
  on(LeaveAsked{});
  on(MembershipStored{without_node_0()});
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_TRUE(find_job_over(out_)->left);
}

// Node 0 leads, and its tables have asked for rebalancing before the work began.
class Rebalancing : public ClusterMembership {
 protected:
  void request_rebalancing(const Membership& membership = three_members(Generation{2})) {
    start_node(0);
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
    for (uint32_t n = 0; n < 3; ++n) receive_in_current_generation(n, Kind::ready, encode(ready));
    receive_in_current_generation(0, Kind::start,
                                  encode(Start{.needs_leaving_nodes = ready.needs_leaving_nodes}));
  }
  void receive_in_current_generation(uint32_t from, Kind kind, Bytes body) {
    on(MessageArrived{{NodeId{from}, NodeId{0}, generation_, kind, std::move(body)}});
  }
  // Waits for three seconds and returns the members that were proposed in that time, if any.
  std::string next_proposal() {
    out_.proposals.clear();
    wait(seconds(3), {1, 2});
    EXPECT_EQ(find_job_over(out_), nullptr);
    return proposed_members();
  }
  void defer(bool begins) {
    DeferRebalancing call(begins);
    on(CallPosted{&call});
  }

  static constexpr const char* kSameMembers = "0.10 1.11 2.12";
};

TEST_F(Rebalancing, Rebalancing_takes_one_new_generation_with_the_same_members) {
  request_rebalancing();
  ASSERT_EQ(next_proposal(), kSameMembers);
  const Membership next = out_.proposals.back().membership;
  EXPECT_EQ(next.generation, Generation{3});
  EXPECT_TRUE(next.begun);
  on(MembershipStored{next});
  on(WorkersStopped{});
  EXPECT_EQ(out_.lines.size(), 1u) << "a repeated proposal is logged only once";
  EXPECT_TRUE(logged("rebalancing the tables"));
  start(three_members(Generation{3}));
  EXPECT_EQ(next_proposal(), "");
}

TEST_F(Rebalancing, Another_change_of_the_membership_cancels_a_pending_rebalancing) {
  request_rebalancing();
  on(MembershipStored{three_members(Generation{3})});
  on(WorkersStopped{});
  start(three_members(Generation{3}));
  EXPECT_EQ(next_proposal(), "");
}

TEST_F(Rebalancing, Rebalancing_waits_for_the_store_without_ending_the_job) {
  request_rebalancing();
  on(StoreLost{"no answer"});
  wait(ClusterOptions().patience, {1, 2});
  EXPECT_EQ(next_proposal(), "");
  EXPECT_FALSE(machine_->take_blocked_job());
  on(MembershipStored{three_members(Generation{2})});
  EXPECT_EQ(next_proposal(), kSameMembers);
}

TEST_F(Rebalancing, Rebalancing_waits_until_every_deferral_has_ended) {
  request_rebalancing();
  defer(true), defer(true), defer(false);
  EXPECT_EQ(next_proposal(), "");
  defer(false);
  EXPECT_EQ(next_proposal(), kSameMembers);
}

TEST_F(Rebalancing, Rebalancing_waits_while_leaving_nodes_are_needed) {
  Membership membership = three_members(Generation{2});
  membership.leaving = {membership.members.back()};
  membership.members.pop_back();
  request_rebalancing(membership);
  EXPECT_EQ(next_proposal(), "");
  for (uint32_t n = 0; n < 3; ++n) receive_in_current_generation(n, Kind::ready, encode(Ready{}));
  ASSERT_EQ(next_proposal(), "0.10 1.11");
  EXPECT_TRUE(out_.proposals.back().membership.leaving.empty());
}

TEST_F(Rebalancing, A_job_that_is_shutting_down_does_not_rebalance) {
  request_rebalancing();
  receive_in_current_generation(1, Kind::ask_leave, encode(AskLeave{.whole_job = true}));
  EXPECT_EQ(next_proposal(), "");
}

TEST_F(ClusterMembership, The_job_ends_when_only_nodes_that_have_not_trained_yet_remain) {
  start_node(1);
  Membership membership{Generation{3}, {{NodeId{1}, "tcp:a:1", 1, WorkerId{0}, 11}}};
  membership.begun = true;
  on(MembershipStored{membership});
  on(MessageArrived{{NodeId{1}, NodeId{1}, Generation{3}, Kind::ready, encode(Ready{})}});
  ASSERT_EQ(out_.sends.back().kind, Kind::end);
  const auto end = try_decode<End>(out_.sends.back().body);
  EXPECT_FALSE(end->ok);
  EXPECT_NE(end->reason.find("continue from the last checkpoint with --resume"), std::string::npos);
}

// Node 0 leads a running job, which node 3 has asked to join.
class AdmissionOnRequest : public ClusterMembership {
 protected:
  AdmissionOnRequest() {
    start_node(0);
    machine_->admit_only_on_request();
    link({1, 2, 3});
    for (uint32_t n = 0; n < 3; ++n) receive(n, Kind::ready, encode(Ready{}));
    receive(0, Kind::start, encode(Start{}));
    request_join(3, 13, /*is_loading_data=*/true);
    EXPECT_FALSE(machine_->wants_pause());
    request_join(3, 13);
  }
  void admit() { on(CallPosted{&call_}); }
  void begin_proposed_generation() {
    on(MembershipStored{std::exchange(out_.proposals, {}).at(0).membership});
    on(WorkersStopped{});
    for (uint32_t n = 0; n < 3; ++n)
      on(MessageArrived{{NodeId{n}, NodeId{0}, generation_, Kind::ready, encode(Ready{})}});
  }

  AdmitNodes call_;
};

TEST_F(AdmissionOnRequest, A_node_waits_until_the_program_admits_it) {
  wait(seconds(100), {1, 2, 3});
  EXPECT_TRUE(machine_->wants_pause());
  EXPECT_EQ(proposed_members(), "");
  admit();
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12 3.13");
  begin_proposed_generation();
  EXPECT_FALSE(machine_->wants_pause());
}

TEST_F(AdmissionOnRequest, The_removal_of_a_member_admits_nobody) {
  receive(2, Kind::failed, encode(Failed{Failed::What::node_only, 2, "boom"}));
  EXPECT_EQ(proposed_members(), "0.10 1.11");
  begin_proposed_generation();
  EXPECT_EQ(proposed_members(), "");
  EXPECT_TRUE(machine_->wants_pause());
}

TEST_F(AdmissionOnRequest, A_request_makes_one_generation_even_if_the_node_is_gone) {
  on(PeerLost{NodeId{3}, "gone"});
  admit();
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12");
  begin_proposed_generation();
  link({3});
  request_join(3, 14);
  EXPECT_EQ(proposed_members(), "");
}

TEST_F(AdmissionOnRequest, The_job_does_not_pause_while_the_store_is_away) {
  on(StoreLost{"no answer"});
  wait(ClusterOptions().patience + seconds(5), {1, 2, 3});
  EXPECT_FALSE(machine_->wants_pause());
  EXPECT_EQ(find_job_over(out_), nullptr);
  on(MembershipStored{three_members(Generation{1})});
  EXPECT_TRUE(machine_->wants_pause());
}

TEST_F(AdmissionOnRequest, An_admission_is_proposed_again_after_an_outage_of_the_store) {
  admit();
  on(StoreLost{"no answer"});
  wait(seconds(5), {1, 2, 3});
  out_.proposals.clear();
  on(MembershipStored{three_members(Generation{1})});
  wait(seconds(3), {1, 2, 3});
  EXPECT_EQ(proposed_members(), "0.10 1.11 2.12 3.13");
}

TEST_F(AdmissionOnRequest, The_job_ends_if_the_store_fails_for_good_during_an_admission) {
  admit();
  on(StoreLost{"no answer"});
  wait(ClusterOptions().patience + seconds(5), {1, 2, 3});
  ASSERT_NE(find_job_over(out_), nullptr);
  EXPECT_EQ(exit_status(*find_job_over(out_)), kRetryStatus);
}

}  // namespace
}  // namespace hemiola
