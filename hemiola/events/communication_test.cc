#include "hemiola/events/communication.h"

#include <gtest/gtest.h>

#include <vector>

namespace hemiola {
namespace {

// Node n waits for the fraction `shares[n]` of 30 seconds.
std::vector<double> reports_for(const std::vector<double>& shares) {
  CommunicationDetector detector;
  std::vector<double> reports;
  for (int second = 0; second < 30; ++second) {
    CommunicationDetector::Waited waited;
    for (uint32_t n = 0; n < shares.size(); ++n) waited[NodeId{n}] = seconds(shares[n] * second);
    if (const auto share = detector.observe(waited, Instant{seconds(second).ns})) {
      reports.push_back(*share);
    }
  }
  return reports;
}

TEST(Communication, Is_reported_once_if_all_nodes_mostly_wait) {
  const std::vector<double> reports = reports_for({0.9, 0.7, 0.8});
  ASSERT_EQ(reports.size(), 1u);
  EXPECT_NEAR(reports[0], 0.7, 1e-6);
}

TEST(Communication, Is_not_blamed_for_a_slow_node_or_a_minor_share_or_in_a_job_of_one_node) {
  EXPECT_TRUE(reports_for({0.9, 0.05, 0.9}).empty());
  EXPECT_TRUE(reports_for({0.4, 0.4}).empty());
  EXPECT_TRUE(reports_for({0.9}).empty());
}

TEST(Communication, The_advice_names_a_scheme_that_sends_less) {
  const auto advice = [](SyncMethod sync_method) {
    return advise_on_communication(0.8, sync_method).scheme_to_try;
  };
  EXPECT_EQ(advice({.has_exact_steps = true, .bounds_staleness = true}), "diloco");
  EXPECT_EQ(advice({.average = parse_average("backup_workers")}), "diloco");
  EXPECT_EQ(advice({.average = parse_average("diloco")}), "diloco(120)");
  EXPECT_EQ(advice({.bounds_staleness = true}), "async");
  EXPECT_EQ(advice({}), "");
}

}  // namespace
}  // namespace hemiola
