#include "hemiola/cluster/coordinator.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hemiola/cluster/harness_test.h"
#include "hemiola/core/exit_status.h"

namespace hemiola {
namespace {

// A coordinator of two nodes; the test sends it messages.
class CoordinatorTest : public testing::Test {
 protected:
  CoordinatorTest() {
    options_.nodes = 2;
    options_.address = "tcp:a:1";
    coordinator_.begin(now_);
  }

  // Returns the messages that the coordinator has sent, each as its receiver and a description,
  // such as "1: start". A membership among them is put in force at once.
  std::vector<std::string> take_sent() {
    std::vector<std::string> all;
    std::optional<Membership> membership;
    for (const auto& s : out_.sends) {
      if (s.kind == Kind::membership && s.to == NodeId{0})
        membership = try_decode<Membership>(s.body);
      all.push_back(std::to_string(s.to.value) + ": " + describe(s.kind, s.body));
    }
    if (!out_.proposals.empty()) all.emplace_back("store: membership");
    out_.clear();
    if (membership) coordinator_.lead(*membership, {}, now_, now_, out_);
    return all;
  }

  std::vector<std::string> deliver(uint32_t from, Kind kind, Bytes body) {
    coordinator_.on_message({NodeId{from}, NodeId{0}, Generation{1}, kind, std::move(body)}, now_,
                            out_);
    return take_sent();
  }

  std::vector<std::string> join(uint32_t node, uint64_t instance) {
    Join join;
    join.rank = NodeId{node}, join.nodes = 2, join.workers = 1, join.instance = instance;
    join.address = "tcp:x" + std::to_string(instance) + ":1";
    return deliver(node, Kind::join, encode(join));
  }

  void start_job() {
    join(0, 1);
    join(1, 2);
    deliver(0, Kind::ready, encode(Ready{}));
    deliver(1, Kind::ready, encode(Ready{}));
  }

  using Lines = std::vector<std::string>;

  ClusterOptions options_;
  Instant now_;
  Outbox out_;
  Accounts accounts_;
  Coordinator coordinator_{options_, accounts_};
};

TEST_F(CoordinatorTest, A_second_process_with_the_same_rank_is_refused) {
  join(1, 2);
  EXPECT_EQ(join(1, 3), Lines{"1: end refused: two processes claim to be node 1: the one at "
                              "tcp:x2:1 joined first, so the one at tcp:x3:1 is refused"});
}

TEST_F(CoordinatorTest, A_new_process_that_joins_after_the_start_is_refused) {
  start_job();
  EXPECT_EQ(
      join(1, 3),
      Lines{
          "1: end refused: node 1 cannot join: the job has already started without that process"});
}

TEST_F(CoordinatorTest, A_spare_node_does_not_take_the_place_of_one_that_has_yet_to_arrive) {
  options_.survives_failures = true;
  options_.max_nodes = 3;
  join(0, 1);
  EXPECT_EQ(join(2, 3), Lines{});
  EXPECT_EQ(join(1, 2), Lines{"store: membership"});
}

TEST_F(CoordinatorTest, Work_starts_only_when_all_nodes_are_ready) {
  join(0, 1);
  EXPECT_EQ(join(1, 2).size(), 2u);  // the membership, to both
  EXPECT_EQ(deliver(1, Kind::ready, encode(Ready{})), Lines{});
  EXPECT_EQ(deliver(1, Kind::ready, encode(Ready{})), Lines{});
  EXPECT_EQ(deliver(0, Kind::ready, encode(Ready{})), (Lines{"0: start", "1: start"}));
}

TEST_F(CoordinatorTest, A_node_that_never_gets_ready_is_named_when_the_job_fails) {
  join(0, 1);
  join(1, 2);
  deliver(0, Kind::ready, encode(Ready{}));
  now_ = now_ + seconds(61);
  coordinator_.on_tick(now_, out_);
  EXPECT_EQ(take_sent(),
            Lines{"1: end failed: node 1 is not connected to all other nodes: waited 60 s"});
}

TEST_F(CoordinatorTest, Reporting_the_end_of_a_worker_of_another_node_fails_the_job) {
  start_job();
  EXPECT_EQ(deliver(1, Kind::finished, encode(Finished{WorkerId{0}})),
            Lines{"1: end failed: node 1 sent a completion message for another node's worker"});
}

TEST_F(CoordinatorTest, An_unreadable_message_ends_the_job) {
  start_job();
  EXPECT_EQ(deliver(1, Kind::want_block, Bytes::copy_of("abc")),
            Lines{"1: end failed: node 1 sent an invalid message"});
}

TEST_F(CoordinatorTest, Messages_from_nodes_that_have_not_joined_are_ignored) {
  join(0, 1);
  EXPECT_EQ(deliver(7, Kind::ready, encode(Ready{})), Lines{});
  EXPECT_EQ(deliver(1, Kind::join, Bytes::copy_of("abc")), Lines{});
  EXPECT_EQ(deliver(1, Kind::failed, encode(Failed{Failed::What::lost, 0, "x"})), Lines{});
}

TEST_F(CoordinatorTest, The_first_failure_is_reported_as_the_reason_for_the_end) {
  start_job();
  EXPECT_EQ(deliver(1, Kind::failed, encode(Failed{Failed::What::worker, 1, "first"})),
            Lines{"1: end failed: node 1, worker 1: first"});
  EXPECT_EQ(deliver(0, Kind::failed, encode(Failed{Failed::What::worker, 0, "second"})), Lines{});
  EXPECT_EQ(deliver(1, Kind::finished, encode(Finished{kNoWorker})),
            Lines{"0: end failed: node 1, worker 1: first"});
}

TEST_F(CoordinatorTest, The_leader_ends_after_a_second_if_a_node_does_not_confirm_the_end) {
  start_job();
  deliver(0, Kind::failed, encode(Failed{Failed::What::worker, 0, "x"}));
  now_ = now_ + milliseconds(900);
  coordinator_.on_tick(now_, out_);
  EXPECT_EQ(take_sent(),
            Lines{"1: end failed: node 0, worker 0: x"});  // the first may have been lost
  now_ = now_ + milliseconds(200);
  coordinator_.on_tick(now_, out_);
  EXPECT_EQ(take_sent(), Lines{"0: end failed: node 0, worker 0: x"});
}

// A membership store may confirm the first membership only after the job has ended.
TEST_F(CoordinatorTest, A_coordinator_that_has_ended_the_job_does_not_lead_it_again) {
  start_job();
  deliver(0, Kind::failed, encode(Failed{Failed::What::worker, 0, "x"}));
  const Membership membership{
      Generation{1}, {{NodeId{0}, "a", 1, WorkerId{0}, 1}, {NodeId{1}, "b", 1, WorkerId{1}, 2}}};
  coordinator_.lead(membership, {}, now_, now_, out_);
  EXPECT_EQ(take_sent(), Lines{});
  EXPECT_EQ(deliver(1, Kind::finished, encode(Finished{kNoWorker})),
            Lines{"0: end failed: node 0, worker 0: x"});
}

// Three nodes in a job that survives failures. accept() plays the membership store.
class ElasticJobTest : public CoordinatorTest {
 protected:
  ElasticJobTest() {
    options_.nodes = 3;
    options_.survives_failures = true;
    for (uint32_t n = 0; n < 3; ++n) ask_to_join(n, 10 + n);
  }
  void start() {
    accept();
    all_ready({0, 1, 2});
  }

  void ask_to_join(uint32_t node, uint64_t instance) {
    Join join;
    join.rank = NodeId{node}, join.nodes = 3, join.workers = 1, join.instance = instance;
    join.address = "tcp:x" + std::to_string(instance) + ":1";
    send(node, Kind::join, encode(join));
  }
  void send(uint32_t node, Kind kind, Bytes body) {
    coordinator_.on_message({NodeId{node}, NodeId{0}, Generation{1}, kind, std::move(body)}, now_,
                            out_);
  }
  void lose(uint32_t node) {
    coordinator_.on_lost(NodeId{node}, "gone", now_, out_);
    coordinator_.exclude({{NodeId{node}, "gone"}}, now_, out_);
  }
  void wait(Duration d) {
    now_ = now_ + d;
    coordinator_.on_tick(now_, out_);
  }
  // Puts the latest proposal in force. Returns its nodes and instances: "0.10 1.11 2.12".
  std::string accept() {
    Membership membership;
    for (const auto& s : out_.sends) {
      if (s.kind == Kind::membership && s.to == NodeId{0})
        membership = *try_decode<Membership>(s.body);
    }
    if (!out_.proposals.empty()) membership = out_.proposals.back().membership;
    if (membership.members.empty()) return "";
    out_.clear();
    coordinator_.lead(membership, {}, now_, now_, out_);
    std::string text;
    for (const Member& m : membership.members) {
      text += (text.empty() ? "" : " ") + std::to_string(m.node.value) + "." +
              std::to_string(m.instance);
    }
    return text;
  }
  void all_ready(std::initializer_list<uint32_t> nodes) {
    Ready ready;  // its history shows that work has already begun
    ready.progress_log.history().begun(Membership{Generation{1}, {{NodeId{0}, "", 1, {}, 10}}}, 0,
                                       0, {});
    for (const uint32_t n : nodes) send(n, Kind::ready, encode(ready));
  }
  bool ended() const {
    for (const auto& s : out_.sends) {
      if (s.kind == Kind::end) return true;
    }
    return false;
  }
};

TEST_F(ElasticJobTest, A_node_whose_link_returns_stays_but_a_new_membership_is_still_proposed) {
  start();
  lose(1);  // the membership store does not answer yet
  coordinator_.exclude({}, now_, out_);
  wait(seconds(2));
  EXPECT_EQ(accept(), "0.10 1.11 2.12");
  EXPECT_EQ(accept(), "");
}

TEST_F(ElasticJobTest, A_leader_without_a_quorum_neither_admits_nor_removes_nodes) {
  options_.max_nodes = 4;
  accept();
  coordinator_.hold_membership();
  for (int i = 0; i < 100; ++i) wait(seconds(1));
  all_ready({0, 1, 2});
  ask_to_join(3, 13);
  EXPECT_TRUE(out_.proposals.empty());
  coordinator_.exclude({}, now_, out_);
  EXPECT_EQ(accept(), "0.10 1.11 2.12 3.13");
}

TEST_F(ElasticJobTest, Rows_that_were_reset_end_the_job_unless_that_is_allowed) {
  for (const bool allowed : {true, false}) {
    options_.allow_row_reset = allowed;
    if (!allowed) lose(2);
    accept();
    send(0, Kind::ready, encode(Ready{.rows = {.initial = 5}}));
    all_ready({1, 2});
    EXPECT_EQ(ended(), !allowed);
  }
  const auto end = try_decode<End>(out_.sends.back().body);
  EXPECT_EQ(exit_status({.ok = end->ok, .early = end->early}), kRetryStatus);
}

TEST_F(ElasticJobTest, A_node_that_may_wait_leaves_only_when_enough_others_stay) {
  options_.min_nodes = 2;
  start();
  send(1, Kind::ask_leave, encode(AskLeave{.may_wait = true}));
  lose(2);
  EXPECT_EQ(accept(), "0.10 1.11");
  all_ready({0, 1});
  wait(seconds(5));
  EXPECT_TRUE(out_.proposals.empty());
  EXPECT_FALSE(coordinator_.status(now_).shutting_down);
  ask_to_join(2, 20);
  EXPECT_EQ(accept(), "0.10 1.11 2.20");
  all_ready({0, 1, 2});
  wait(seconds(1));
  EXPECT_EQ(accept(), "0.10 2.20");
}

TEST_F(ElasticJobTest, A_node_leaves_only_after_all_members_have_been_heard_since_it_asked) {
  start();
  const Instant before = now_;
  now_ = now_ + milliseconds(1);
  send(0, Kind::ask_leave, encode(AskLeave{}));
  coordinator_.on_tick(now_ + seconds(1), out_, before);
  EXPECT_EQ(accept(), "");
  wait(seconds(1));
  EXPECT_EQ(accept(), "1.11 2.12");
}

TEST_F(ElasticJobTest, A_postponed_request_to_leave_does_not_hasten_a_later_one) {
  options_.min_nodes = 3;
  start();
  send(1, Kind::ask_leave, encode(AskLeave{.may_wait = true}));
  wait(seconds(5));
  options_.min_nodes = 2;
  const Instant all_heard = now_;
  now_ = now_ + milliseconds(1);
  send(0, Kind::ask_leave, encode(AskLeave{}));
  coordinator_.on_tick(now_ + seconds(1), out_, all_heard);
  EXPECT_EQ(accept(), "");
  wait(seconds(1));
  EXPECT_EQ(accept(), "1.11 2.12");
}

TEST_F(ElasticJobTest, A_leaving_node_is_released_if_it_is_no_longer_needed_before_all_are_ready) {
  start();
  send(2, Kind::ask_leave, encode(AskLeave{}));
  wait(seconds(1));
  ASSERT_EQ(accept(), "0.10 1.11");
  send(1, Kind::ready, encode(Ready{.needs_leaving_nodes = true}));
  send(1, Kind::ready, encode(Ready{}));
  all_ready({0, 2});
  const auto start = std::ranges::find(out_.sends, Kind::start, [](auto& s) { return s.kind; });
  ASSERT_NE(start, out_.sends.end());
  EXPECT_FALSE(try_decode<Start>(start->body)->needs_leaving_nodes);
}

TEST_F(ElasticJobTest, A_node_that_is_being_preempted_ends_the_job_if_too_few_would_stay) {
  options_.min_nodes = 3;
  start();
  send(1, Kind::ask_leave, encode(AskLeave{}));
  wait(seconds(1));
  EXPECT_TRUE(coordinator_.status(now_).shutting_down);
}

TEST_F(ElasticJobTest, A_sum_is_not_completed_with_a_node_whose_messages_may_have_been_lost) {
  start();
  const auto completes_sum = [&](uint32_t node) {
    send(node, Kind::reduce_part, encode(ReducePart{WorkerId{node}, 0, 0, {1.0}, false}));
    return std::any_of(out_.sends.begin(), out_.sends.end(),
                       [](const auto& s) { return s.kind == Kind::reduce_sum; });
  };
  lose(2);  // and its link works again before the membership store has answered
  EXPECT_FALSE(completes_sum(0) || completes_sum(1) || completes_sum(2));
  EXPECT_EQ(accept(), "0.10 1.11");
  all_ready({0, 1});
  EXPECT_FALSE(completes_sum(0));
  EXPECT_TRUE(completes_sum(1));
}

TEST_F(ElasticJobTest, A_process_that_waits_to_join_can_be_replaced_by_a_newer_one) {
  start();
  lose(2);
  EXPECT_EQ(accept(), "0.10 1.11");
  ask_to_join(2, 20);
  ask_to_join(2, 21);
  EXPECT_FALSE(ended());
  all_ready({0, 1});
  EXPECT_EQ(accept(), "0.10 1.11 2.21");
}

TEST_F(ElasticJobTest, The_job_does_not_time_out_while_it_waits_only_for_the_membership_store) {
  for (int i = 0; i < 100; ++i) wait(seconds(1));
  EXPECT_FALSE(ended());
  EXPECT_EQ(accept(), "0.10 1.11 2.12");
}

TEST_F(ElasticJobTest, If_no_node_gets_ready_the_newest_is_removed_and_the_job_continues) {
  accept();
  wait(options_.join_timeout);
  EXPECT_FALSE(ended());
  EXPECT_EQ(accept(), "0.10 1.11");
  wait(options_.join_timeout);
  EXPECT_EQ(accept(), "0.10");
  wait(options_.join_timeout);
  EXPECT_FALSE(ended());
  EXPECT_EQ(accept(), "");
}

}  // namespace
}  // namespace hemiola
