#include "hemiola/cluster/work/worker_calls.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(WorkerCalls, A_report_of_a_block_reaches_the_backup_node_and_nobody_twice) {
  Membership membership;
  for (const uint32_t node : {3, 2, 1, 0}) membership.members.push_back({.node = NodeId{node}});
  const auto recipients = [&](uint32_t self) {
    ClusterOptions options;
    options.self = NodeId{self};
    NextBlock call;
    call.plan = std::make_shared<BlockPlan>();
    call.done = {{7, {}}};
    call.reports_to_backup = true;
    Outbox out;
    WorkerCalls calls(options, membership);
    calls.on_membership_changed();
    calls.request_blocks(call, out);
    std::vector<uint32_t> nodes;
    for (const Outbox::Send& send : out.sends) {
      if (send.kind == Kind::blocks_done) nodes.push_back(send.to.value);
    }
    return nodes;
  };
  EXPECT_EQ(recipients(3), (std::vector<uint32_t>{3, 2}));
  EXPECT_EQ(recipients(1), (std::vector<uint32_t>{3, 2, 0}));
  EXPECT_EQ(recipients(0), (std::vector<uint32_t>{3, 2}));

  membership.members[3].domain.machine = 1;  // node 0 now has the backups of all others
  for (const uint32_t self : {3, 2, 1, 0})
    EXPECT_EQ(recipients(self), (std::vector<uint32_t>{3, 0}));
}

}  // namespace
}  // namespace hemiola
