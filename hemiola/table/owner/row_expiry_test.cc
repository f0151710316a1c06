#include "hemiola/table/owner/row_expiry.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

// A partition with one row, which expires after 10 steps.
class RowExpiry : public testing::Test {
 protected:
  RowExpiry() { partition_.append(Key{1}); }
  bool expires_at(uint64_t step) {
    return !check_expiry(partition_, options_, step).expired.empty();
  }

  const TableOptions options_{.spec = {.name = "t", .row_length = 2, .value_columns = 1},
                              .growth = {.expire_after = 10}};
  PartitionShape shape_{options_.spec};
  Partition partition_{shape_, 0};
};

TEST_F(RowExpiry, The_steps_count_from_the_first_check_after_an_update) {
  for (const uint64_t step : {100, 100, 109}) EXPECT_FALSE(expires_at(step));
  EXPECT_TRUE(expires_at(110));
}

TEST_F(RowExpiry, A_row_still_expires_after_the_count_of_steps_has_gone_back) {
  for (const uint64_t step : {1000, 5, 14}) EXPECT_FALSE(expires_at(step));
  EXPECT_TRUE(expires_at(15));
}

TEST_F(RowExpiry, A_step_count_that_a_float_cannot_hold_exactly_makes_no_row_expire_early) {
  constexpr uint64_t kLate = (uint64_t{1} << 32) + 100;
  for (const uint64_t step : {kLate, kLate + 9}) EXPECT_FALSE(expires_at(step));
  EXPECT_TRUE(expires_at(kLate + 1000));
}

}  // namespace
}  // namespace hemiola::table
