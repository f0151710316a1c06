#include "hemiola/unstable/core/hash.h"

#include <gtest/gtest.h>

#include <string>

namespace hemiola {
namespace {

// Caches and checkpoints store these hashes, so the function must not change unnoticed.
TEST(HashBytes, Is_XXH3) { EXPECT_EQ(hash_bytes(std::string_view()), 0x2d06800538d394c2U); }

// Only long inputs are hashed with vector instructions, which differ between processors.
TEST(HashBytes, A_long_input_has_the_same_hash_on_every_processor) {
  std::string text;
  for (int i = 0; i < 2000; ++i) text += std::to_string(i);
  EXPECT_EQ(hash_bytes(text), 0xff2e86bd58546b5aU);
}

// The checksums of frames and pages keep only the lower 32 bits of the hash.
TEST(HashBytes, The_lower_32_bits_change_with_any_flipped_bit_and_with_the_length) {
  const auto lower = [](const std::string& text) {
    return static_cast<uint32_t>(hash_bytes(text));
  };
  for (const size_t size : {1U, 7U, 8U, 24U, 33U, 100U, 300U}) {
    std::string text(size, '\0');
    const uint32_t original = lower(text);
    EXPECT_NE(lower(text + '\0'), original);
    for (size_t bit = 0; bit < size * 8; ++bit) {
      text[bit / 8] = static_cast<char>(1 << bit % 8);
      EXPECT_NE(lower(text), original) << size << " bytes, bit " << bit;
      text[bit / 8] = 0;
    }
  }
}

}  // namespace
}  // namespace hemiola
