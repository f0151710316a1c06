// Large blocks for messages, reused once no message refers to them. A fresh block costs a page
// fault for each 4 KB, which takes several times as long as filling it.
//
// Thread safety: only one thread may use the pool. The messages may be dropped in any thread.
#pragma once

#include <memory>
#include <vector>

#include "hemiola/core/memory/bytes.h"

namespace hemiola {

class BytePool {
 public:
  // Keeps up to `keep_bytes` of blocks; a block beyond that lives only as long as its messages.
  explicit BytePool(size_t keep_bytes) : keep_bytes_(keep_bytes) {}

  MutableBytes get(size_t size) {
    const size_t rounded = (size + kRound - 1) / kRound * kRound;
    for (size_t i = 0; i < blocks_.size(); ++i) {
      next_ = next_ + 1 < blocks_.size() ? next_ + 1 : 0;
      const Block& block = blocks_[next_];
      if (block.size < size || block.size / 4 > rounded || block.memory.use_count() != 1) continue;
      // Other threads' reads of the last messages must happen before the block is overwritten.
      const auto acquire = block.memory;
      return MutableBytes(block.memory, size);
    }
    if (kept_bytes_ + rounded > keep_bytes_) drop_unused();
    if (kept_bytes_ + rounded > keep_bytes_) return MutableBytes(size);
    kept_bytes_ += rounded;
    blocks_.push_back({std::make_shared_for_overwrite<std::byte[]>(rounded), rounded});
    return MutableBytes(blocks_.back().memory, size);
  }

  size_t kept_bytes() const { return kept_bytes_; }

 private:
  static constexpr size_t kRound = 4 << 10;

  struct Block {
    std::shared_ptr<std::byte[]> memory;
    size_t size = 0;
  };

  // Makes room by dropping blocks that no message uses.
  void drop_unused() {
    std::erase_if(blocks_, [this](const Block& block) {
      if (block.memory.use_count() != 1) return false;
      kept_bytes_ -= block.size;
      return true;
    });
  }

  size_t keep_bytes_;
  size_t kept_bytes_ = 0;
  size_t next_ = 0;  // where the last block was found: the next one is probably free
  std::vector<Block> blocks_;
};

}  // namespace hemiola
