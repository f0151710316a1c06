#include "hemiola/control/node_outcome.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(NodeReports, Messages_may_arrive_byte_by_byte_and_only_the_first_outcome_counts) {
  const std::string first = encode_outcome({kStoppedEarlyStatus, ErrorCode::cut_off, "r, j and f"});
  NodeReports reports;
  reports.append("j");
  EXPECT_TRUE(reports.so_far().joined);
  for (const char& byte : first) {
    EXPECT_FALSE(reports.so_far().finishing);
    reports.append({&byte, 1});
  }
  reports.append(encode_outcome({}));
  ASSERT_TRUE(reports.so_far().outcome);
  EXPECT_EQ(reports.so_far().outcome->status, kStoppedEarlyStatus);
  EXPECT_EQ(reports.so_far().outcome->code, ErrorCode::cut_off);
  EXPECT_EQ(reports.so_far().outcome->reason, "r, j and f");
}

TEST(NodeOutcome, An_error_says_whether_another_attempt_may_succeed) {
  EXPECT_EQ(node_outcome(Error("wrong")).status, kFailedStatus);
  EXPECT_EQ(node_outcome(Error("no store", ErrorCode::unavailable)).status, kRetryStatus);
  EXPECT_EQ(node_outcome(Error("silent", ErrorCode::removed)).status, kFencedStatus);
}

}  // namespace
}  // namespace hemiola
