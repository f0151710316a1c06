// Tests how a pause or a stop treats requests for blocks.
#include "hemiola/cluster/work/work_coordinator.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

// A leader with one worker, and a pass of ten blocks.
class BlockRequests : public testing::Test {
 protected:
  BlockRequests() {
    plan_->blocks.resize(10);
    work_.on_membership_changed(Instant{});
    work_.start(Instant{});
  }

  void tell_plan() { EXPECT_FALSE(work_.on_plan(0, plan_, {}, out_)); }

  void request_block() {
    const WantBlock want{.worker = WorkerId{0},
                         .blocks = static_cast<uint32_t>(plan_->blocks.size()),
                         .plan_hash = hash_of(*plan_)};
    EXPECT_FALSE(work_.on_want_block(want, {}, out_));
  }

  // For each answer so far, the number of blocks in it.
  std::vector<size_t> answers() const {
    std::vector<size_t> sizes;
    for (const Outbox::Send& send : out_.sends) {
      sizes.push_back(try_decode<GiveBlock>(send.body).value().blocks.size());
    }
    return sizes;
  }

  const ClusterOptions options_{};
  const Membership membership_{.members = {{.node = NodeId{0}, .workers = 1}}};
  const std::shared_ptr<BlockPlan> plan_ = std::make_shared<BlockPlan>();
  WorkCoordinator work_{options_, membership_};
  Outbox out_;
};

TEST_F(BlockRequests, A_pause_refuses_them) {
  tell_plan();
  request_block();
  work_.pause();
  request_block();
  EXPECT_EQ(answers(), (std::vector<size_t>{1, 0}));
}

TEST_F(BlockRequests, A_stop_refuses_those_that_wait_for_the_plan) {
  request_block();
  EXPECT_TRUE(answers().empty());
  work_.stop(out_);
  EXPECT_EQ(answers(), (std::vector<size_t>{0}));
}

}  // namespace
}  // namespace hemiola
