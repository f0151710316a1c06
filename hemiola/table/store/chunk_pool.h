// Allocates memory in chunks of equal size that never move. The chunks hold the rows of one table
// (a matrix of model parameters), or the indexes by which these rows are found from their keys.
//
// Workers keep pointers to rows, so storage grows by adding chunks instead of reallocating. Rows
// are accessed at random, which is much faster on huge pages. The chunks are therefore cut from
// memory mappings of about 64 MB (smaller ones while less than 1 MB is in use). A freed chunk
// returns its pages to the system.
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

 private:
  const size_t bytes_;                   // the size of a chunk, rounded up to a multiple of 64
  std::vector<Arena<std::byte>> slabs_;  // the memory mappings
  size_t used_in_last_slab_ = 0;         // bytes
  size_t chunks_in_use_ = 0;
  std::vector<void*> free_;  // freed chunks, for reuse
};

}  // namespace hemiola::table
