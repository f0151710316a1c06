#include "hemiola/cluster/work/sum_tree.h"

#include <gtest/gtest.h>

#include "hemiola/cluster/harness_test.h"

namespace hemiola {
namespace {

TEST(SumTree, Every_node_is_a_child_of_its_parent_and_the_depth_is_logarithmic) {
  for (const auto& [nodes, depth] : {std::pair(1u, 0), {9, 1}, {10, 2}, {73, 2}, {256, 3}}) {
    size_t children = 0;
    int deepest = 0;
    for (uint32_t rank = 0; rank < nodes; ++rank) {
      const TreePosition position(rank, nodes);
      EXPECT_LE(position.children.size(), TreePosition::kFanOut);
      children += position.children.size();
      uint32_t next = rank + 1;
      for (const uint32_t child : position.children) {
        EXPECT_EQ(child, next);
        EXPECT_EQ(TreePosition(child, nodes).parent, rank);
        next = TreePosition(child, nodes).subtree_end;
      }
      EXPECT_EQ(next, position.subtree_end);
      int steps = 0;
      for (uint32_t at = rank; at != 0; at = TreePosition(at, nodes).parent) ++steps;
      deepest = std::max(deepest, steps);
    }
    EXPECT_EQ(children, nodes - 1);
    EXPECT_EQ(deepest, depth);
  }
}

// A running job whose tree has two levels: node 1 is the parent of nodes 2 and 3.
struct TreeJob {
  static constexpr uint32_t kNodes = 25, kWorkers = 2 * kNodes;

  explicit TreeJob(ClusterSabotage sabotage = ClusterSabotage::none) {
    for (uint32_t node = 0; node < kNodes; ++node) {
      harness.options(node).survives_failures = true;
      harness.options(node).sabotage = sabotage;
    }
    harness.show_messages(false);
    harness.start_all();
    harness.deliver_all();
  }

  // The worker reports one finished block and closes the pass whose number is `round`.
  void close_pass(uint32_t worker, uint32_t round) {
    auto call = std::make_shared<Reduce>();
    call->round = round;
    call->closes = round;
    call->done = {{worker, {1}}};
    call->values = {static_cast<double>(worker)};
    harness.post(std::move(call), WorkerId{worker});
  }

  // Whether all workers have the right sum, and the totals of all blocks.
  bool all_have_result() {
    for (uint32_t worker = 0; worker < kWorkers; ++worker) {
      const auto* call = static_cast<Reduce*>(harness.completed(WorkerId{worker}));
      if (!call || call->values != std::vector{kWorkers * (kWorkers - 1) / 2.0} ||
          call->totals.blocks != std::vector{1.0 * kWorkers}) {
        return false;
      }
    }
    return true;
  }

  Harness harness{kNodes, 2};
};

// Closes three passes while messages arrive in random order. With `breaks_links`, links of the tree
// break at random moments and lose their messages.
bool sums_are_right(uint64_t seed, bool breaks_links, ClusterSabotage sabotage = {}) {
  TreeJob job(sabotage);
  Random random(seed);
  for (uint32_t round = 0; round < 3; ++round) {
    for (uint32_t worker = 0; worker < TreeJob::kWorkers; ++worker) job.close_pass(worker, round);
    const auto child = static_cast<uint32_t>(random.below(TreeJob::kNodes));
    const uint32_t parent = TreePosition(child, TreeJob::kNodes).parent;
    const uint64_t break_at = random.below(250);
    for (uint64_t step = 0; job.harness.deliver_one(random); ++step) {
      if (!breaks_links || step != break_at || parent == 0) continue;
      job.harness.drop_messages(child, parent);
      job.harness.cut(child, parent, "connection reset");
    }
    if (!job.all_have_result()) return false;
  }
  return job.harness.violation().empty();
}

TEST(SumTree, A_pass_closes_with_all_its_blocks_whatever_the_order_of_the_messages) {
  for (uint64_t seed = 0; seed < 10; ++seed) EXPECT_TRUE(sums_are_right(seed, false)) << seed;
}

TEST(SumTree, Every_part_counts_once_when_links_of_the_tree_break) {
  for (uint64_t seed = 0; seed < 20; ++seed) EXPECT_TRUE(sums_are_right(seed, true)) << seed;
}

TEST(SumTree, Control_a_leader_that_does_not_wait_for_overtaken_reports_is_caught) {
  bool caught = false;
  for (uint64_t seed = 0; seed < 100 && !caught; ++seed) {
    caught = !sums_are_right(seed, false, ClusterSabotage::closes_pass_early);
  }
  EXPECT_TRUE(caught);
}

TEST(SumTree, No_node_handles_more_messages_of_a_sum_than_its_children_cause) {
  TreeJob job;
  std::map<NodeId, size_t> parts_received, sums_sent;
  job.harness.tamper([&](Envelope& message) {
    parts_received[message.to] += message.kind == Kind::reduce_part;
    sums_sent[message.from] += message.kind == Kind::reduce_sum;
  });
  for (uint32_t worker = 0; worker < TreeJob::kWorkers; ++worker) job.close_pass(worker, 0);
  job.harness.deliver_all();
  EXPECT_TRUE(job.all_have_result());
  for (const auto& [node, count] : parts_received) EXPECT_LE(count, TreePosition::kFanOut);
  for (const auto& [node, count] : sums_sent) EXPECT_LE(count, TreePosition::kFanOut);
}

TEST(SumTree, The_log_names_the_late_node_and_not_its_whole_subtree) {
  TreeJob job;
  for (uint32_t worker = 0; worker < TreeJob::kWorkers; ++worker) {
    if (worker / 2 != 3) job.close_pass(worker, 0);
  }
  job.harness.advance(seconds(11));
  const std::string log = job.harness.take_log();
  EXPECT_NE(log.find("for reduce 0 of workers 6 and 7 on node 3\n"), std::string::npos)
      << log.substr(log.size() - 300);
}

}  // namespace
}  // namespace hemiola
