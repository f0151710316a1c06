// Links that a large job opens on demand.
#include <gtest/gtest.h>

#include "hemiola/cluster/harness_test.h"

namespace hemiola {
namespace {

// In this job's tree of sums (sum_tree.h), node 4 is the parent of nodes 5 and 6.
struct LargeJob {
  static constexpr uint32_t kNodes = 25;

  explicit LargeJob(ClusterSabotage sabotage = ClusterSabotage::none) {
    for (uint32_t node = 0; node < kNodes; ++node) {
      harness.options(node).survives_failures = true;
      harness.options(node).sabotage = sabotage;
    }
    harness.show_messages(false);
    harness.start_all();
    harness.advance(seconds(2));
  }

  void contribute_to_sum(uint32_t node) {
    harness.post(std::make_shared<Reduce>(), WorkerId{node});
    harness.advance(seconds(2));
  }

  // The nodes that the second membership leaves out.
  std::set<uint32_t> removed() const {
    std::set<uint32_t> nodes;
    for (uint32_t node = 0; harness.stored().size() > 2 && node < kNodes; ++node) {
      if (!harness.stored()[2].has(NodeId{node})) nodes.insert(node);
    }
    return nodes;
  }

  Harness harness{kNodes, 1};
};

TEST(LinksOnDemand, A_node_connects_only_to_the_leader_and_to_nodes_that_it_sends_messages_to) {
  LargeJob job;
  EXPECT_TRUE(job.harness.started(6));
  EXPECT_EQ(job.harness.links(6), std::set{0u});
  job.contribute_to_sum(6);
  EXPECT_EQ(job.harness.links(6), (std::set{0u, 4u}));
  EXPECT_EQ(job.harness.links(7), std::set{0u});
}

TEST(LinksOnDemand, A_crashed_node_is_removed_at_once_and_without_opening_links) {
  LargeJob job;
  job.contribute_to_sum(6);
  job.harness.lose(6, "connection reset");
  job.harness.deliver_all();
  EXPECT_EQ(job.removed(), std::set{6u});
  EXPECT_EQ(job.harness.links(7), std::set{0u});
}

TEST(LinksOnDemand, A_node_whose_only_link_breaks_gets_time_to_restore_it) {
  LargeJob job;
  job.harness.block(0, 9);
  job.harness.cut(0, 9, "connection reset");
  job.harness.freeze(9);  // so that it does not open its other links
  job.harness.deliver_all();
  EXPECT_EQ(job.harness.stored().size(), 2u);
}

TEST(LinksOnDemand, A_job_that_becomes_small_when_a_leaving_node_has_gone_opens_all_links) {
  ClusterOptions options{.self = NodeId{1}, .nodes = 9, .instance = 2, .survives_failures = true};
  options.address = options.rendezvous = "tcp:host:1";
  Membership membership{.generation = Generation{2}};
  for (uint32_t n = 0; n < 9; ++n) {
    Member member;
    member.node = NodeId{n};
    member.first_worker = WorkerId{n};
    member.workers = n < 8 ? 1 : 0;
    member.instance = n + 1;
    member.address = options.address;
    (n < 8 ? membership.members : membership.leaving).push_back(member);
  }
  ClusterStateMachine node(options);
  const auto dials_after = [&](Event event) {
    Outbox out;
    node.on(event, {}, out);
    return out.dials.size();
  };
  const auto from_leader = [&](Kind kind, Bytes body) {
    return MessageArrived{{NodeId{0}, NodeId{1}, membership.generation, kind, std::move(body)}};
  };
  dials_after(TimerFired{StateMachineId::cluster, 0});
  dials_after(PeerUp{NodeId{0}});
  EXPECT_EQ(dials_after(MembershipStored{membership}), 0u);
  EXPECT_EQ(dials_after(from_leader(Kind::start, encode(Start{}))), 6u);
}

TEST(LinksOnDemand, All_links_are_opened_when_a_node_falls_silent) {
  LargeJob job;
  job.harness.freeze(9);
  job.harness.advance(seconds(2));
  EXPECT_EQ(job.harness.links(6).size(), LargeJob::kNodes - 1);
}

// Node 4 can reach only the leader, but its link to node 6 is the only bad one that has been
// opened. Judging by that link alone, node 6 would be removed because it is less senior.
std::set<uint32_t> removed_when_one_open_link_fails(ClusterSabotage sabotage) {
  LargeJob job(sabotage);
  job.contribute_to_sum(6);
  for (uint32_t node = 1; node < LargeJob::kNodes; ++node) job.harness.block(4, node);
  job.harness.cut(4, 6, "connection timed out");
  job.harness.advance(seconds(15));
  return job.removed();
}

TEST(LinksOnDemand, The_unopened_links_show_which_end_of_a_failed_link_is_at_fault) {
  EXPECT_EQ(removed_when_one_open_link_fails(ClusterSabotage::none), std::set{4u});
}

TEST(LinksOnDemand, Control_a_job_that_leaves_links_unopened_removes_the_healthy_end) {
  EXPECT_EQ(removed_when_one_open_link_fails(ClusterSabotage::never_opens_all), std::set{6u});
}

}  // namespace
}  // namespace hemiola
