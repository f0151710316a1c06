// Slots for rows of one length, which come and go. A slot that is taken again has any values.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/core/memory/arena.h"

namespace hemiola {

// Such a row is worth pages of its own, and a message of its own.
inline bool is_long(size_t floats) { return floats * sizeof(float) >= 16 << 10; }

class RowPool {
 public:
  RowPool(size_t most, size_t stride) : stride_(stride), rows_(most * stride) {}

  size_t stride() const { return stride_; }
  float* row(uint32_t slot) const { return rows_.data() + slot * stride_; }
  // The slots that were ever used.
  uint32_t made() const { return made_; }

  uint32_t take() {
    if (free_.empty()) return made_++;
    const uint32_t slot = free_.back();
    free_.pop_back();
    return slot;
  }

  // Long rows cost no memory then, but for the few that are taken next.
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
