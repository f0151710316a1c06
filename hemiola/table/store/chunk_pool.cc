#include "hemiola/table/store/chunk_pool.h"

#include <algorithm>
#include <utility>

namespace hemiola::table {
namespace {

// A small pool doubles in size with each new slab, so that a small table takes little memory. A
// larger pool gets large slabs with huge pages, which cost memory only once they are touched.
constexpr size_t kSmallPoolBytes = size_t{1} << 20;
constexpr size_t kLargeSlabBytes = size_t{64} << 20;

}  // namespace

void* ChunkPool::allocate(size_t bytes) {
  const size_t in_use = std::exchange(bytes_in_use_, bytes_in_use_ + bytes);
  if (std::vector<void*>& free = free_[bytes]; !free.empty()) {
    void* const chunk = free.back();
    free.pop_back();
    return chunk;
  }
  bytes = (bytes + 63) / 64 * 64;
  if (slabs_.empty() || used_in_last_slab_ + bytes > slabs_.back().size()) {
    slabs_.emplace_back(in_use < kSmallPoolBytes ? (in_use / bytes + 1) * bytes
                                                 : std::max(kLargeSlabBytes, bytes));
    used_in_last_slab_ = 0;
  }
  return slabs_.back().data() + std::exchange(used_in_last_slab_, used_in_last_slab_ + bytes);
}

void ChunkPool::free(void* chunk, size_t bytes) {
  bytes_in_use_ -= bytes;
  if (bytes_in_use_ == 0) {
    slabs_.clear();
    return free_.clear();
  }
  release_pages(chunk, bytes);
  free_[bytes].push_back(chunk);
}

void ChunkPool::release_pages(void* chunk, size_t bytes) {
  const auto* const at = static_cast<std::byte*>(chunk);
  for (const Arena<std::byte>& slab : slabs_) {
    if (at < slab.data() || at >= slab.data() + slab.size()) continue;
    return slab.release(static_cast<size_t>(at - slab.data()), bytes);
  }
}

}  // namespace hemiola::table
