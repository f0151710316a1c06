// Memory for the rows of one table, in chunks of equal size that never move.
//
// Workers keep pointers to rows, so a partition grows by adding chunks. Rows are accessed at
// random, which is much faster on huge pages. The chunks are therefore cut from large mappings,
// and a freed chunk returns its pages to the system.
#pragma once

#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola::table {

class ChunkPool {
 public:
  explicit ChunkPool(size_t floats_in_chunk) : floats_((floats_in_chunk + 15) / 16 * 16) {}

  // The content is unspecified.
  float* allocate();
  void free(float* chunk);

  size_t chunk_bytes() const { return floats_ * sizeof(float); }

 private:
  static constexpr size_t kLargestSlabBytes = size_t{64} << 20;

  const size_t floats_;
  std::vector<Arena<float>> slabs_;
  size_t used_in_last_slab_ = 0;  // floats
  size_t chunks_ = 0;             // in all slabs
  std::vector<float*> free_;
};

}  // namespace hemiola::table
