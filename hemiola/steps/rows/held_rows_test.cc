#include "hemiola/steps/rows/held_rows.h"

#include <gtest/gtest.h>

#include <map>

#include "hemiola/core/random.h"

namespace hemiola::steps {
namespace {

constexpr TableId kTable{0};

class OneHolder : public testing::Test {
 protected:
  void declare(uint32_t rows, GrowthLimits growth) {
    const TableSpec spec{"t", rows, 1 + growth.columns(), 1, {}, sgd(1)};
    held_.emplace(Options{.tables = {{.spec = spec, .growth = growth}}});
    held_->set_origin({});
    for (uint32_t partition = 0; partition < kPartitions; ++partition)
      held_->load_from_origin(partition);
    held_->to_save.set();
  }

  void add_one(const std::vector<Key>& keys) {
    held_->update = {{kTable, 1, keys, std::vector<float>(keys.size(), -1)}};
    held_->commit(steps_++);
  }

  void add_one_to_random_rows() {
    std::vector<Key> keys;
    for (uint64_t key = random_.below(3); key < 5000; key += 1 + random_.below(4))
      keys.push_back(Key{key});
    add_one(keys);
  }

  static std::map<uint64_t, float> rows_in(const std::vector<PartitionView>& views) {
    std::map<uint64_t, float> rows;
    for (const PartitionView& given : views) {
      const PartitionView view = given.frozen_copy ? given.frozen_copy() : given;
      for (uint32_t i = 0; i < view.rows; ++i) rows[view.key(i).value] = view.row(i)[0];
    }
    return rows;
  }
  std::map<uint64_t, float> rows() { return rows_in(held_->views_to_save(kTable, false)); }

  std::optional<HeldRows> held_;
  uint64_t steps_ = 0;
  Random random_{1};
};

TEST_F(OneHolder, Frozen_views_outlast_steps_expiry_drops_and_the_holder_itself) {
  for (const auto& [size, growth] :
       {std::pair(5000u, GrowthLimits{}), std::pair(0u, GrowthLimits{}),
        std::pair(0u, GrowthLimits{.expire_after = 2})}) {
    declare(size, growth);
    add_one_to_random_rows();
    const auto before = rows();
    const std::vector<PartitionView> frozen = held_->views_to_save(kTable, true);
    EXPECT_EQ(held_->frozen_bytes(), 0u);
    for (int step = 0; step < 4; ++step) add_one_to_random_rows();
    EXPECT_NE(rows(), before);
    EXPECT_GT(held_->frozen_bytes(), 0u);
    for (uint32_t partition = 0; partition < kPartitions; partition += 2) held_->drop(partition);
    held_.reset();
    EXPECT_EQ(rows_in(frozen), before);
  }
}

TEST_F(OneHolder, A_row_lives_for_its_lifetime_and_at_most_half_as_long_again) {
  declare(0, {.expire_after = 40});
  add_one_to_random_rows();
  const size_t created = rows().size();
  while (steps_ < 40) add_one({});
  EXPECT_EQ(rows().size(), created);
  while (steps_ < 60) add_one({});
  EXPECT_EQ(rows().size(), 0u);
}

}  // namespace
}  // namespace hemiola::steps
