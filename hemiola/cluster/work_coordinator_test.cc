// Tests how a pause or a stop treats requests for blocks that must not wait.
#include "hemiola/cluster/work_coordinator.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// A leader with one worker, and a pass of ten blocks.
class UrgentBlocks : public testing::Test {
 protected:
  UrgentBlocks() {
    plan_->blocks.resize(10);
    work_.on_membership_changed(Instant{});
    work_.start(Instant{});
  }

  void tell_plan() { EXPECT_EQ(work_.on_plan(0, plan_, out_), ""); }

  void request_block(uint32_t urgent_blocks) {
    const WantBlock want{.worker = WorkerId{0},
                         .blocks = static_cast<uint32_t>(plan_->blocks.size()),
                         .plan_hash = hash_of(*plan_),
                         .urgent_blocks = urgent_blocks};
    EXPECT_EQ(work_.on_want_block(want, out_), "");
  }

  // For each answer so far, the number of blocks in it.
  std::vector<size_t> answers() const {
    std::vector<size_t> sizes;
    for (const Outbox::Send& send : out_.sends) {
      sizes.push_back(GiveBlock::decode(send.body).value().blocks.size());
    }
    return sizes;
  }

  const ClusterOptions options_{};
  const Membership membership_{.members = {{.node = NodeId{0}, .workers = 1}}};
  const std::shared_ptr<BlockPlan> plan_ = std::make_shared<BlockPlan>();
  WorkCoordinator work_{options_, membership_};
  Outbox out_;
};

TEST_F(UrgentBlocks, A_pause_begins_as_soon_as_they_have_been_assigned) {
  tell_plan();
  request_block(3);
  work_.pause();
  for (int i = 0; i < 3; ++i) request_block(3);
  EXPECT_EQ(answers(), (std::vector<size_t>{1, 1, 1, 0}));
}

TEST_F(UrgentBlocks, During_a_stop_only_a_request_for_them_waits_for_the_plan) {
  request_block(1);
  request_block(0);
  work_.stop(out_);
  EXPECT_EQ(answers(), (std::vector<size_t>{0}));
  tell_plan();
  request_block(1);
  EXPECT_EQ(answers(), (std::vector<size_t>{0, 1, 0}));
}

}  // namespace
}  // namespace hemiola
