#include "hemiola/events/straggler_detector.h"

#include <gtest/gtest.h>

#include <vector>

namespace hemiola {
namespace {

// Returns the detector's messages, each after the second in which it appeared. Nobody waits for the
// first 20 s. From second 0 to 20, node n then waits for the fraction `shares[n]` of the time.
std::string straggler_messages(const std::vector<double>& shares) {
  StragglerDetector detector;
  std::string messages;
  for (int second = -20; second <= 20; ++second) {
    StragglerDetector::Waited waited;
    for (uint32_t n = 0; n < shares.size(); ++n) {
      waited[NodeId{n}] = seconds(shares[n] * std::max(second, 0));
    }
    const auto line = detector.observe(waited, Instant{} + seconds(20 + second));
    if (line) messages += std::to_string(second) + ": " + *line;
  }
  return messages;
}

TEST(StragglerDetector, A_severe_straggler_is_reported_soon_and_only_once) {
  EXPECT_EQ(straggler_messages({0.9, 0.9, 0.1}),
            "2: node 2 is slowing the job down: nodes 0 and 1 waited 80 % of the last 2 s for it");
}

TEST(StragglerDetector, A_mild_straggler_is_reported_later) {
  EXPECT_EQ(straggler_messages({0, 0.3}),
            "9: node 0 is slowing the job down: node 1 waited 27 % of the last 10 s for it");
}

TEST(StragglerDetector, Nobody_is_blamed_if_all_wait_alike_or_only_one_of_many_waits) {
  EXPECT_EQ(straggler_messages({0.9, 0.8, 0.9}), "");
  EXPECT_EQ(straggler_messages({0.9, 0, 0, 0}), "");
}

}  // namespace
}  // namespace hemiola
