// An allocator of slots for rows of one length, for rows that come and go, such as cached copies. A
// slot that is reused has unspecified values.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola {

// Whether a row of so many floats is long (16 KB or more). The memory of a long row is returned to
// the kernel when it is freed, and the table sends it in a message of its own instead of batching
// it with other rows.
inline bool is_long(size_t floats) { return floats * sizeof(float) >= 16 << 10; }

class RowPool {
 public:
  // Reserves address space for `most` slots of `stride` floats each. Only slots that are used take
  // memory. The caller must not hold more than `most` slots at a time.
  RowPool(size_t most, size_t stride) : stride_(stride), rows_(most * stride) {}

  size_t stride() const { return stride_; }
  float* row(uint32_t slot) const { return rows_.data() + slot * stride_; }
  // The number of slots that have ever been used.
  uint32_t made() const { return made_; }

  uint32_t take() {
    if (free_.empty()) return made_++;
    const uint32_t slot = free_.back();
    free_.pop_back();
    return slot;
  }

  // The memory of long rows returns to the kernel, except for the few slots that will be reused
  // next.
  void give_back(uint32_t slot) {
    free_.push_back(slot);
    const size_t warm = kWarmBytes / sizeof(float) / stride_ + 1;
    if (!is_long(stride_) || free_.size() <= warm) return;
    rows_.release(free_[free_.size() - 1 - warm] * stride_, stride_);
  }

 private:
  static constexpr size_t kWarmBytes = 4 << 20;

  size_t stride_;
  Arena<float> rows_;
  std::vector<uint32_t> free_;
  uint32_t made_ = 0;
};

}  // namespace hemiola
