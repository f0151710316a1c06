#include "hemiola/table/cache/push_log.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

void log_push(PushLog& log, uint32_t owner) {
  PushLog::Push& push = log.append({});
  push.keys = {Key{1}};
  log.sent(push, NodeId{owner}, 4);
}

TEST(PushLog, Keeps_a_push_until_its_owner_reports_it_safe) {
  PushLog log;
  log.begin_generation(2);
  for (const uint32_t owner : {0, 1, 0}) log_push(log, owner);
  log.confirm(NodeId{0}, {.received = 3, .safe = 3});
  EXPECT_TRUE(log.is_safe_through(1));
  EXPECT_FALSE(log.is_received_through(2));
  EXPECT_EQ(log.find(3), nullptr);
  log.confirm(NodeId{1}, {.received = 2, .safe = 0});
  EXPECT_TRUE(log.is_received_through(3));
  EXPECT_NE(log.find(2), nullptr);
  EXPECT_EQ(log.slowest_owner(), NodeId{1});
  log.confirm(NodeId{1}, {.received = 2, .safe = 2});
  EXPECT_TRUE(log.is_safe_through(3));
  EXPECT_EQ(log.bytes(), 0u);
}

TEST(PushLog, A_resent_push_is_safe_only_when_all_its_new_owners_report_it_safe) {
  PushLog log;
  log.begin_generation(2);
  log_push(log, 1);
  log.begin_generation(3);
  PushLog::Push& push = log.pushes_to_resend().front();
  log.sent(push, NodeId{0}, 2);
  log.sent(push, NodeId{2}, 2);
  log.confirm(NodeId{2}, {1, 1});
  EXPECT_FALSE(log.is_safe_through(1));
  log.confirm(NodeId{0}, {1, 1});
  EXPECT_TRUE(log.is_safe_through(1));
  EXPECT_EQ(log.append({}).head.number, 2u);
}

}  // namespace
}  // namespace hemiola::table
