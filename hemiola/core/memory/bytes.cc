#include "hemiola/core/memory/bytes.h"

#include <atomic>
#include <bit>
#include <deque>

#include "hemiola/unstable/core/memory/arena.h"

namespace hemiola {
namespace {

constexpr size_t kMinCachedBlockBytes = 32 << 10, kBlockCacheBytes = 16 << 20;

// A cache of large blocks that no message uses. A new block costs a page fault for each 4 KB, which
// takes several times as long as filling it, and malloc would keep hundreds of MB after a burst.
// A thread that finds the lock taken bypasses the cache, because in a forked child it might wait
// for the lock forever.
class IdleBlocks {
 public:
  ArenaBytes take(size_t size) {
    if (const auto lock = try_lock()) {
      for (size_t i = blocks_.size(); i-- > 0;) {
        if (blocks_[i].size() < size || blocks_[i].size() > 2 * size) continue;
        ArenaBytes block = std::move(blocks_[i]);
        blocks_.erase(blocks_.begin() + static_cast<ptrdiff_t>(i));
        bytes_ -= block.size();
        return block;
      }
    }
    const size_t step = std::bit_floor(size) / 8;
    return ArenaBytes((size + step - 1) / step * step);
  }

  void keep(ArenaBytes block) {
    const auto lock = try_lock();
    if (!lock) return;
    for (; bytes_ > kBlockCacheBytes; blocks_.pop_front()) bytes_ -= blocks_.front().size();
    bytes_ += block.size();
    blocks_.push_back(std::move(block));
  }

 private:
  struct Unlock {
    void operator()(std::atomic_flag* busy) const { busy->clear(std::memory_order_release); }
  };
  std::unique_ptr<std::atomic_flag, Unlock> try_lock() {
    return {busy_.test_and_set(std::memory_order_acquire) ? nullptr : &busy_, {}};
  }

  std::atomic_flag busy_;
  std::deque<ArenaBytes> blocks_;  // the most recently used is last
  size_t bytes_ = 0;
};

std::shared_ptr<std::byte[]> allocate_shared_block(size_t size) {
  if (size < kMinCachedBlockBytes) return std::make_shared_for_overwrite<std::byte[]>(size);
  static IdleBlocks& idle = *std::make_unique<IdleBlocks>().release();  // threads outlive main()
  struct BlockInUse {
    explicit BlockInUse(size_t bytes) : block(idle.take(bytes)) {}
    ~BlockInUse() { idle.keep(std::move(block)); }
    ArenaBytes block;
  };
  const auto used = std::make_shared<BlockInUse>(size);
  return {used, static_cast<std::byte*>(used->block.data())};
}

}  // namespace

MutableBytes::MutableBytes(size_t size) : block_(allocate_shared_block(size)), size_(size) {}

}  // namespace hemiola
