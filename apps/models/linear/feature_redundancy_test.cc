#include "models/linear/feature_redundancy.h"

#include <gtest/gtest.h>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

// Returns feature_redundancy() for 30 features with different scales and signs. The first `copies`
// of them are multiples of the same random value, and the others are independent.
float features_alike_with_copies(uint32_t copies) {
  std::vector<uint64_t> offset = {0};
  std::vector<uint32_t> index, examples;
  std::vector<float> value;
  Random random(3);
  for (uint32_t e = 0; e < 4000; ++e) {
    const double common = random.uniform() - 0.5;
    for (uint32_t k = 0; k < 30; ++k) {
      index.push_back(k);
      value.push_back(
          static_cast<float>((k < copies ? common : random.uniform() - 0.5) * (k - 7.5)));
    }
    offset.push_back(index.size());
    examples.push_back(e);
  }
  SparseSpans data;
  data.offset = offset, data.index = index, data.value = value;
  return feature_redundancy(data, examples, 40);
}

TEST(LinearTogether, Copies_of_a_feature_are_counted_whatever_their_scale) {
  EXPECT_NEAR(features_alike_with_copies(0), 1, 0.2);
  EXPECT_NEAR(features_alike_with_copies(12), 12, 0.2);
}

}  // namespace
}  // namespace hemiola
