#include "hemiola/table/store/chunk_pool.h"

#include <gtest/gtest.h>

#include <cstring>

namespace hemiola::table {
namespace {

TEST(ChunkPool, Freeing_a_chunk_leaves_its_neighbours_alone_and_makes_it_available_again) {
  constexpr size_t kBytes = 10'000;
  ChunkPool pool;
  std::vector<unsigned char*> chunks;
  for (int i = 0; i < 250; ++i) {
    chunks.push_back(static_cast<unsigned char*>(pool.allocate(kBytes)));
    std::memset(chunks.back(), i, kBytes);
  }
  for (int i = 1; i < 250; i += 2) pool.free(chunks[i], kBytes);
  for (int i = 0; i < 250; i += 2) {
    EXPECT_EQ(chunks[i][0], i);
    EXPECT_EQ(chunks[i][kBytes - 1], i);
  }
  EXPECT_EQ(pool.allocate(kBytes), chunks.back());
}

}  // namespace
}  // namespace hemiola::table
