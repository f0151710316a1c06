#include "hemiola/table/recovery/layout.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace hemiola::table {
namespace {

// Returns the home of each partition as the node's number in the job, rather than as its rank.
std::vector<uint32_t> home_numbers(const std::vector<uint32_t>& members) {
  const Place place{NodeId{0}, static_cast<uint32_t>(members.size())};
  std::vector<uint32_t> numbers;
  for (const NodeId rank : homes_of(1024, place, {members, 4}))
    numbers.push_back(members[rank.value]);
  return numbers;
}

TEST(Layout, Only_partitions_of_a_joining_or_leaving_node_move_and_shares_stay_even) {
  const std::vector<uint32_t> before = home_numbers({0, 1, 2, 3});
  for (const std::vector<uint32_t>& members : {std::vector<uint32_t>{0, 1, 3}, {0, 1, 2, 3, 4}}) {
    const std::vector<uint32_t> after = home_numbers(members);
    for (size_t i = 0; i < after.size(); ++i) {
      EXPECT_TRUE(after[i] == before[i] || (members.size() == 3 ? before[i] == 2 : after[i] == 4));
    }
    const double share = 1024.0 / static_cast<double>(members.size());
    for (const uint32_t node : members)
      EXPECT_NEAR(std::ranges::count(after, node), share, share / 8);
  }
}

}  // namespace
}  // namespace hemiola::table
