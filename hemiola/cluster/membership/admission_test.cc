#include "hemiola/cluster/membership/admission.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

class Admission : public testing::Test {
 protected:
  Admission() {
    leader_options_.nodes = 4;
    leader_options_.job_summary = "model.dim = 16\nsync.scheme = bsp\n";
    join_.rank = NodeId{2};
    join_.nodes = 4;
    join_.workers = 1;
    join_.instance = 20;
    join_.address = "tcp:c:1";
    join_.job_summary = leader_options_.job_summary;
  }

  std::string verdict(NodeId from = NodeId{2}) const {
    return refusal(leader_options_, from, join_, joined_).value_or("let in");
  }

  ClusterOptions leader_options_;
  Join join_;
  std::map<NodeId, Join> joined_;
};

TEST_F(Admission, A_node_of_the_same_job_is_admitted) { EXPECT_EQ(verdict(), "let in"); }

TEST_F(Admission, Another_version_is_refused_and_both_versions_are_named) {
  join_.version = 99;
  EXPECT_EQ(verdict(), "node 2 uses protocol version 99, but node 0 uses version " +
                           std::to_string(kWireVersion) +
                           ": run the same version of Hemiola on all nodes");
}

TEST_F(Admission, A_refusal_names_the_current_leader) {
  leader_options_.self = NodeId{1};
  join_.version = 99;
  EXPECT_NE(verdict().find("but node 1 uses"), std::string::npos) << verdict();
}

TEST_F(Admission, A_different_number_of_nodes_is_refused) {
  join_.nodes = 3;
  EXPECT_EQ(verdict(),
            "node 2 expects 3 nodes and node 0 expects 4: start all of them with the same "
            "cluster.nodes");
}

TEST_F(Admission, Other_settings_are_refused_and_the_first_difference_is_named) {
  join_.job_summary = "model.dim = 32\nsync.scheme = ssp(3)\n";
  EXPECT_EQ(
      verdict(),
      "node 2 runs a different job: model.dim = 32 there and model.dim = 16 here, and 1 more");
  join_.job_summary = "sync.scheme = bsp\n";
  EXPECT_EQ(verdict(), "node 2 runs a different job: no model.dim there and model.dim = 16 here");
}

TEST_F(Admission, A_rank_that_is_taken_is_refused_unless_the_same_process_asks_again) {
  joined_[NodeId{2}] = join_;
  EXPECT_EQ(verdict(), "let in");
  join_.instance = 21;
  join_.address = "tcp:d:1";
  EXPECT_EQ(
      verdict(),
      "two processes claim to be node 2: the one at tcp:c:1 joined first, so the one at tcp:d:1 "
      "is refused");
}

TEST_F(Admission, A_rank_that_differs_from_the_sender_or_is_out_of_range_is_refused) {
  EXPECT_EQ(verdict(NodeId{3}), "node 3 identifies itself as node 2: check the ranks of the nodes");
  join_.rank = NodeId{4};
  EXPECT_EQ(verdict(NodeId{4}), "there is no node 4 in a job of 4 nodes: ranks count from 0");
}

TEST_F(Admission, A_node_without_workers_or_address_is_refused) {
  join_.workers = 0;
  EXPECT_EQ(verdict(), "node 2 has 0 workers, but must have 1 to 65536");
  join_.workers = 1;
  join_.address = "";
  EXPECT_EQ(verdict(), "node 2 has no address for its peers");
}

}  // namespace
}  // namespace hemiola
