// Memory for the rows or the indexes of one table, in chunks of equal size that never move.
//
// Workers keep pointers to rows, so storage grows by adding chunks instead of reallocating. Rows
// are accessed at random, which is much faster on huge pages. The chunks are therefore cut from
// large mappings, and a freed chunk returns its pages to the system.
#pragma once

#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola::table {

class ChunkPool {
 public:
  explicit ChunkPool(size_t chunk_bytes) : bytes_((chunk_bytes + 63) / 64 * 64) {}

  // The content is unspecified.
  void* allocate();
  void free(void* chunk);

 private:
  const size_t bytes_;
  std::vector<Arena<std::byte>> slabs_;  // the large mappings
  size_t used_in_last_slab_ = 0;         // bytes
  size_t chunks_in_use_ = 0;
  std::vector<void*> free_;
};

}  // namespace hemiola::table
