#include "data/order.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(OrderTest, Names_are_ordered_by_training_frequency_and_unused_names_are_dropped) {
  Dictionary names;
  for (const char* name : {"rare", "unused", "tested", "common", "also rare"}) names.add(name);
  BigArray<uint32_t> train{0, 3, 3}, more{3, 4}, test{2, 0};
  EXPECT_EQ(renumber_by_frequency(names, {&train, &more}, {&test}), 3U);
  ASSERT_EQ(names.size(), 4U);
  EXPECT_EQ(names.name(0), "common");
  EXPECT_EQ(names.name(1), "rare");
  EXPECT_EQ(names.name(2), "also rare");
  EXPECT_EQ(names.name(3), "tested");
  EXPECT_EQ(train, (BigArray<uint32_t>{1, 0, 0}));
  EXPECT_EQ(more, (BigArray<uint32_t>{0, 2}));
  EXPECT_EQ(test, (BigArray<uint32_t>{3, 1}));
}

}  // namespace
}  // namespace hemiola
