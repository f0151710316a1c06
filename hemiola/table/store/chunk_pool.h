// Allocates chunks of equal size that never move, because workers keep pointers to rows. Random
// access is much faster on huge pages, so the chunks are cut from large memory mappings. A freed
// chunk returns its pages to the system.
#pragma once

#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola::table {

class ChunkPool {
 public:
  explicit ChunkPool(size_t chunk_bytes) : bytes_((chunk_bytes + 63) / 64 * 64) {}

  // Returns a chunk, whose content is unspecified.
  void* allocate();
  void free(void* chunk);
  // The chunk stays allocated, but any of its bytes may become 0.
  void release_pages(void* chunk);

 private:
  const size_t bytes_;
  std::vector<Arena<std::byte>> slabs_;  // the memory mappings
  size_t used_in_last_slab_ = 0;         // bytes
  size_t chunks_in_use_ = 0;
  std::vector<void*> free_;
};

}  // namespace hemiola::table
