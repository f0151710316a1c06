#include "hemiola/table/store/chunk_pool.h"

#include <algorithm>

namespace hemiola::table {

float* ChunkPool::allocate() {
  if (!free_.empty()) {
    float* const chunk = free_.back();
    free_.pop_back();
    return chunk;
  }
  if (slabs_.empty() || used_in_last_slab_ == slabs_.back().size()) {
    // Each slab doubles the pool, so a small table takes little memory.
    const size_t count = std::max<size_t>(1, std::min(chunks_, kLargestSlabBytes / chunk_bytes()));
    slabs_.emplace_back(count * floats_);
    chunks_ += count;
    used_in_last_slab_ = 0;
  }
  used_in_last_slab_ += floats_;
  return slabs_.back().data() + used_in_last_slab_ - floats_;
}

void ChunkPool::free(float* chunk) {
  for (const Arena<float>& slab : slabs_) {
    if (chunk < slab.data() || chunk >= slab.data() + slab.size()) continue;
    slab.release(static_cast<size_t>(chunk - slab.data()), floats_);
    return free_.push_back(chunk);
  }
}

}  // namespace hemiola::table
