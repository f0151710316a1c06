#include "hemiola/report/stalls.h"

#include <gtest/gtest.h>

#include <vector>

namespace hemiola {
namespace {

// What is said in 20 s in which the nodes wait these shares of the time, after 20 s without waits.
std::string said_of(const std::vector<double>& shares) {
  StragglerDetector stalls;
  std::string said;
  for (int second = -20; second <= 20; ++second) {
    StragglerDetector::Waited waited;
    for (uint32_t n = 0; n < shares.size(); ++n) {
      waited[NodeId{n}] = seconds(shares[n] * std::max(second, 0));
    }
    const auto line = stalls.observe(waited, Instant{} + seconds(20 + second));
    if (line) said += std::to_string(second) + ": " + *line;
  }
  return said;
}

TEST(StragglerDetector, A_node_that_costs_much_is_named_soon_and_once) {
  EXPECT_EQ(said_of({0.9, 0.9, 0.1}),
            "2: node 2 holds the job up: nodes 0 and 1 waited 80 % of the last 2 s for it");
}

TEST(StragglerDetector, A_node_that_costs_less_is_named_later) {
  EXPECT_EQ(said_of({0, 0.3}),
            "9: node 0 holds the job up: node 1 waited 27 % of the last 10 s for it");
}

TEST(StragglerDetector, Nobody_is_blamed_if_all_wait_alike_or_only_one_of_many_waits) {
  EXPECT_EQ(said_of({0.9, 0.8, 0.9}), "");
  EXPECT_EQ(said_of({0.9, 0, 0, 0}), "");
}

}  // namespace
}  // namespace hemiola
