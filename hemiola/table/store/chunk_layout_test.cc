#include "hemiola/table/store/chunk_layout.h"

#include <gtest/gtest.h>

namespace hemiola::table {
namespace {

TEST(ChunkLayout, Rows_fill_one_chunk_after_another_and_at_most_half_of_the_room_is_unused) {
  for (const ChunkLayout layout : {ChunkLayout{0, 0}, {0, 3}, {2, 2}, {2, 8}}) {
    uint32_t slot = 0;
    for (uint32_t chunk = 0; chunk < 20; ++chunk) {
      const uint32_t rows = 1U << layout.bits_of(chunk);
      EXPECT_LE(rows, std::max(slot, 1U << layout.first_bits));
      for (uint32_t row = 0; row < rows; ++row, ++slot) {
        ASSERT_EQ(layout.position_of(slot).chunk, chunk);
        ASSERT_EQ(layout.position_of(slot).row, row);
      }
    }
  }
  EXPECT_EQ(ChunkLayout{}.position_of(1U << 30).chunk, 0u);
}

}  // namespace
}  // namespace hemiola::table
