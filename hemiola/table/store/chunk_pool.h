// Allocates chunks of a few sizes that never move, because workers keep pointers to rows. Random
// access is much faster on huge pages, so the chunks are cut from large memory mappings. A freed
// chunk returns its pages to the system.
#pragma once

#include <map>
#include <vector>

#include "hemiola/unstable/core/memory/arena.h"

namespace hemiola::table {

class ChunkPool {
 public:
  // Returns a chunk, whose content is unspecified.
  void* allocate(size_t bytes);
  void free(void* chunk, size_t bytes);
  // The chunk stays allocated, but any of its bytes may become 0.
  void release_pages(void* chunk, size_t bytes);

 private:
  std::vector<Arena<std::byte>> slabs_;  // the memory mappings
  size_t used_in_last_slab_ = 0;         // bytes
  size_t bytes_in_use_ = 0;
  std::map<size_t, std::vector<void*>> free_;  // by size
};

}  // namespace hemiola::table
