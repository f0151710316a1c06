// Orders of events that the simulations in tests/averaging rarely reach.
#include "hemiola/average/groups/controller.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola {
namespace {

// The controller of the workers 0 and 1. The other group has the workers 2 and 3.
class GroupControllerTest : public testing::Test {
 protected:
  GroupControllerTest() { sender_.open(out_); }

  void deliver(Kind kind, GroupHead head, Bytes tail = {}) {
    controller_.on_message({kind, head, std::move(tail)}, Instant{});
  }
  bool has_sent(Kind kind) const {
    return std::ranges::any_of(out_.sends, [&](const auto& sent) { return sent.kind == kind; });
  }

  const GroupPlan plan_{.groups = {{0, 1}, {2, 3}}};
  Outbox out_;
  GroupSender sender_{Place{.nodes = 4}};
  GroupController controller_{sender_, WorkerId{0}, {.quorum = 2}, plan_, 0};
};

// The idle members have already announced that they are idle, so only the open proposal keeps the
// pass from ending in the middle of the round.
TEST_F(GroupControllerTest, A_proposal_stays_open_until_the_round_that_it_has_caused_is_over) {
  for (const uint32_t member : {0U, 1U}) {
    deliver(Kind::member_ready, {.from = WorkerId{member}},
            std::move(Writer().put(ReadyTail{.sequence = 1, .idle = 1})).take());
  }
  const std::vector<WorkerId> owners{WorkerId{2}, WorkerId{3}};
  deliver(Kind::propose, {.from = WorkerId{2}, .work = GroupWork::trade, .group = 1, .id = 1},
          std::move(Writer().put(uint32_t{2}).put_all(std::span(owners))).take());
  ASSERT_TRUE(has_sent(Kind::begin_round));

  controller_.freeze();
  EXPECT_FALSE(has_sent(Kind::busy));
  for (const uint32_t member : {0U, 1U}) {
    deliver(Kind::done, {.from = WorkerId{member}, .work = GroupWork::round, .id = 1});
  }
  EXPECT_TRUE(has_sent(Kind::busy));
  EXPECT_FALSE(has_sent(Kind::accept));
}

}  // namespace
}  // namespace hemiola
