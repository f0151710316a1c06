#include "data/tabular/examples.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(ExamplesTest, Features_are_renumbered_only_if_their_indices_have_large_gaps) {
  constexpr uint32_t kLarge = 4'000'000'000;
  NamedExamples few, all;
  all.train = {{0, 2, 4}, {4, 199'999'999, 6, kLarge}, {2, 3, 1, 4}, {1, -1}, kLarge + 1};
  all.test = {{0, 3, 4}, {5, 6, 199'999'999, kLarge + 9}, {9, 8, 7, 1}, {1, -1}, kLarge + 10};
  name_sparse_features(all, 1);
  EXPECT_EQ(all.train, (SparseExamples{{0, 2, 4}, {0, 2, 1, 3}, {2, 3, 1, 4}, {1, -1}, 4}));
  EXPECT_EQ(all.test, (SparseExamples{{0, 2, 2}, {1, 2}, {8, 7}, {1, -1}, 4}));
  EXPECT_EQ(all.names.name(0), "5");
  EXPECT_EQ(all.names.name(2), "200000000");

  few.train = {{0, 2}, {4, 999}, {}, {1}, 1000};
  name_sparse_features(few, 1);
  EXPECT_EQ(few.names.size(), 0u);
  EXPECT_EQ(few.train.features, 1000u);
}

TEST(ExamplesTest, Labels_are_centred_by_the_mean_of_the_training_set) {
  NamedExamples years;
  years.train.label = {2000, 2004};
  years.test.label = {2003};
  centre_labels(years);
  EXPECT_EQ(years.train.label, (BigArray<float>{-2, 2}));
  EXPECT_EQ(years.test.label, (BigArray<float>{1}));
  EXPECT_EQ(years.mean, 2002);
  EXPECT_EQ(years.deviation, 2);
}

}  // namespace
}  // namespace hemiola
