#include "hemiola/codec/zero_skipping.h"

#include <gtest/gtest.h>

#include <vector>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

TEST(ZeroSkipping, Sparse_data_shrinks_and_is_restored_bit_for_bit_and_dense_data_is_left_alone) {
  Random random(1);
  for (int trial = 0; trial < 500; ++trial) {
    std::vector<float> values(trial % 2 ? 64 + random.below(64) : 1000 + random.below(5000));
    const bool is_dense = trial % 5 == 0;
    for (float& value : values) {
      if (is_dense || random.below(4) == 0) value = random.below(2) ? -0.0F : 1.5F;
    }
    const auto plain = std::as_bytes(std::span(values));
    const auto size = size_without_zeros(plain);
    ASSERT_EQ(size.has_value(), !is_dense);
    if (is_dense) continue;
    EXPECT_LT(*size, plain.size() * 0.6);
    std::vector<std::byte> coded(*size);
    skip_zeros(plain, coded);
    Reader whole{coded}, cut{std::span(coded).first(*size - 4)};
    EXPECT_TRUE(std::ranges::equal(restore_zeros(whole, values.size()).value().span(), plain));
    EXPECT_TRUE(whole.finished());
    EXPECT_FALSE(restore_zeros(cut, values.size()));
  }
}

TEST(ZeroSkipping, A_word_beyond_the_end_or_an_impossible_length_is_refused) {
  const uint32_t coded[] = {1 << 5, 7};
  for (const size_t words : {size_t{5}, size_t{6}, SIZE_MAX}) {
    Reader reader(std::as_bytes(std::span(coded)));
    EXPECT_EQ(restore_zeros(reader, words).has_value(), words == 6);
  }
}

}  // namespace
}  // namespace hemiola
