#include "hemiola/cluster/failures/verdict.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

using What = Failed::What;

TEST(Verdict, Each_kind_of_failure_is_described_in_the_reason) {
  const auto reason = [](const Failed& failed, uint32_t from) {
    const Verdict verdict = judge_failure(failed, NodeId{from}, NodeId{0});
    return verdict.reason;
  };
  EXPECT_EQ(reason({What::worker, 5, "no memory"}, 2), "node 2, worker 5: no memory");
  EXPECT_EQ(reason({What::node_only, 5, "no memory"}, 2), "node 2, worker 5: no memory");
  EXPECT_EQ(judge_failure({What::node_only, 5, "no memory"}, NodeId{2}, NodeId{0}).removable_node,
            NodeId{2});
  EXPECT_FALSE(judge_failure({What::worker, 5, "no memory"}, NodeId{2}, NodeId{0}).removable_node);
  EXPECT_EQ(reason({What::worker, kNoWorker.value, "interrupted"}, 2), "node 2: interrupted");
  EXPECT_EQ(reason({What::lost, 2, "reset"}, 0), "node 2 was lost: reset");
  EXPECT_EQ(reason({What::lost, 2, "reset"}, 1), "node 2 was lost: reset (seen by node 1)");
  EXPECT_EQ(reason({What::silent, 2, "node 2 has been silent for 30 s"}, 0),
            "node 2 has been silent for 30 s");
  EXPECT_EQ(reason({What::unreachable, 1, "at tcp:b:1: refused"}, 2),
            "node 2 cannot reach node 1 at tcp:b:1: refused");
  EXPECT_EQ(reason({What::invalid_message, 1, "an invalid message"}, 0),
            "node 1 sent an invalid message");
}

TEST(Verdict, Different_data_are_detected_by_their_fingerprint) {
  const DataFingerprint here{7, 900}, none{};
  const auto difference = [&](DataFingerprint there) {
    return judge_data(NodeId{2}, there, NodeId{0}, here);
  };
  EXPECT_EQ(difference(here), "");
  EXPECT_EQ(difference(none), "");
  EXPECT_EQ(difference({8, 890}),
            "node 2 has loaded different data from node 0: 890 examples, not 900; are "
            "the data files the same?");
  EXPECT_EQ(difference({8, 900}),
            "node 2 has loaded different data from node 0: the number of examples matches, but "
            "their content differs; are the data files the same?");
}

TEST(Verdict, The_declaration_that_differs_is_named) {
  const DataFingerprint here{.digest = 7, .declarations = "a = 1\nwords = [65]\n"},
      there{.digest = 8, .declarations = "a = 1\nwords = [70]\n"};
  EXPECT_EQ(judge_data(NodeId{2}, there, NodeId{0}, here),
            "node 2 has a different model from node 0: words = [70] there and words = [65] here; "
            "build it from the same arguments, files and seed on all nodes");
}

TEST(Verdict, Missing_nodes_are_named_and_present_nodes_are_counted) {
  ClusterOptions o;
  o.nodes = 4;
  o.address = "tcp:a:1";
  const std::vector<NodeId> missing = {NodeId{1}, NodeId{3}};
  EXPECT_EQ(judge_absence(missing, o).reason,
            "nodes 1 and 3 did not join: waited 60 s at tcp:a:1; 2 of 4 nodes have connected");
  EXPECT_EQ(judge_unready(std::span(missing).first(1), o).reason,
            "node 1 is not connected to all other nodes: waited 60 s");
}

}  // namespace
}  // namespace hemiola
