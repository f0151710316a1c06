#include "hemiola/launch/node_outcome.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(NodeReports, Messages_may_arrive_byte_by_byte_and_only_the_first_outcome_counts) {
  const std::string first = encode_outcome({kStoppedEarlyStatus, ErrorCode::cut_off, "r, j and f"});
  NodeReports reports;
  reports.append("j");
  EXPECT_TRUE(reports.joined());
  for (const char& byte : first) {
    EXPECT_FALSE(reports.finishing());
    reports.append({&byte, 1});
  }
  reports.append(encode_outcome({}));
  ASSERT_TRUE(reports.outcome());
  EXPECT_EQ(reports.outcome()->status, kStoppedEarlyStatus);
  EXPECT_EQ(reports.outcome()->code, ErrorCode::cut_off);
  EXPECT_EQ(reports.outcome()->reason, "r, j and f");
}

TEST(NodeReports, The_newest_checkpoint_is_taken_once_and_its_bytes_are_no_other_messages) {
  const std::string messages = encode_checkpoint_report({.path = "old", .number = 1}) +
                               encode_checkpoint_report({.path = "jfr/c", .number = 2});
  NodeReports reports;
  for (const char& byte : messages) reports.append({&byte, 1});
  EXPECT_FALSE(reports.joined() || reports.finishing());
  EXPECT_EQ(reports.take_checkpoint().value().path, "jfr/c");
  EXPECT_FALSE(reports.take_checkpoint());
}

TEST(NodeOutcome, Every_status_survives_the_exit_code_of_the_remote_wrapper) {
  for (const int status : {kDoneStatus, kFailedStatus, kRetryStatus, kStoppedEarlyStatus,
                           kFencedStatus, kLeftStatus, kNodeOnlyFailureStatus}) {
    EXPECT_EQ(outcome_of_wrapper_code(wrapper_code_of({.status = status})).value().status, status);
    EXPECT_FALSE(outcome_of_wrapper_code(status));
  }
  EXPECT_FALSE(outcome_of_wrapper_code(kLostOverSsh));
}

TEST(NodeOutcome, An_error_says_whether_another_attempt_may_succeed) {
  EXPECT_EQ(node_outcome(Error("wrong")).status, kFailedStatus);
  EXPECT_EQ(node_outcome(Error("no etcd", ErrorCode::unavailable)).status, kRetryStatus);
  EXPECT_EQ(node_outcome(Error("silent", ErrorCode::removed)).status, kFencedStatus);
}

}  // namespace
}  // namespace hemiola
