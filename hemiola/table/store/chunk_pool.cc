#include "hemiola/table/store/chunk_pool.h"

#include <algorithm>

namespace hemiola::table {
namespace {

// A small pool doubles in size with each new slab, so that a small table takes little memory. A
// larger pool gets large slabs with huge pages, which cost memory only once they are touched.
constexpr size_t kSmallPoolBytes = size_t{1} << 20;
constexpr size_t kLargeSlabBytes = size_t{64} << 20;

}  // namespace

void* ChunkPool::allocate() {
  const size_t in_use = chunks_in_use_++ * bytes_;
  if (!free_.empty()) {
    void* const chunk = free_.back();
    free_.pop_back();
    return chunk;
  }
  if (slabs_.empty() || used_in_last_slab_ == slabs_.back().size()) {
    const size_t wanted = in_use < kSmallPoolBytes ? in_use : kLargeSlabBytes;
    slabs_.emplace_back(std::max<size_t>(1, wanted / bytes_) * bytes_);
    used_in_last_slab_ = 0;
  }
  used_in_last_slab_ += bytes_;
  return slabs_.back().data() + used_in_last_slab_ - bytes_;
}

void ChunkPool::free(void* chunk) {
  if (--chunks_in_use_ == 0) {
    slabs_.clear();
    return free_.clear();
  }
  release_pages(chunk);
  free_.push_back(chunk);
}

void ChunkPool::release_pages(void* chunk) {
  const auto* const at = static_cast<std::byte*>(chunk);
  for (const Arena<std::byte>& slab : slabs_) {
    if (at < slab.data() || at >= slab.data() + slab.size()) continue;
    return slab.release(static_cast<size_t>(at - slab.data()), bytes_);
  }
}

}  // namespace hemiola::table
