// A node's cached copies of rows, each in a numbered slot.
//
// Workers read and change a copy's value in place. Value minus base has not been sent to the owner
// yet. A worker pins the copies to which it holds pointers, and these are not evicted.
//
// Thread safety: only the event loop changes the index and the entries, apart from their atomic
// fields. It takes the exclusive lock to change what workers read: the index, an entry's `state`
// and `complete`, and `rounds_`. Workers take the shared lock once for a list of keys. Values are
// protected by latches.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <span>
#include <utility>
#include <vector>

#include "hemiola/table/cache/push_log.h"
#include "hemiola/table/store/chunk_pool.h"
#include "hemiola/table/store/key_index.h"

namespace hemiola::table {

struct alignas(16) CacheEntry {
  enum class State : uint8_t {
    free,     // must be 0, which is what released memory reads as
    invalid,  // the copy must be fetched before it is read
    temporary,
    subscribed,
    leased,
  };

  Key key;
  // This node's last update of the row in the PushLog, if there was one since the entry was made.
  RecordRef last_push;
  // In the ticks of CacheEvictor.
  int64_t next_review = 0;
  Clock complete;   // the copy contains all updates of clocks below this one
  Clock requested;  // the highest `complete` that an unanswered request has asked for
  NodeId owner;
  uint32_t pulls_in_flight = 0;
  std::atomic<uint32_t> pins{0};
  std::atomic<bool> used{false};  // accessed since the last refresh or check for eviction
  State state = State::free;
  bool has_value = false;        // a value has arrived from the owner, even if it is now invalid
  bool dirty = false;            // it is in the list of copies that may have unsent changes
  bool announced = false;        // it was requested ahead of its use, and probably will be again
  bool subscribing = false;      // a subscription or a lease has been requested
  uint8_t unused_refreshes = 0;  // how many consecutive refreshes no worker has used
  float residual = 0;  // the largest rounding error that lossy compression has left unsent

  bool is_subscribed() const { return state >= State::subscribed; }
  bool is_busy() const { return pulls_in_flight > 0 || pins.load(std::memory_order_acquire) > 0; }
};

class RowCache {
 public:
  static constexpr uint32_t kNoSlot = KeyIndex::kAbsent;

  // The memory that a copy costs: its floats, its entry, its share of the index, and its owner's
  // record of the subscription.
  static size_t bytes_per_row(uint32_t row_length, bool with_base);

  // `row_length` is in floats and `capacity` in rows.
  RowCache(uint32_t row_length, bool with_base, size_t capacity, uint32_t nodes);

  // Only the event loop may call these three.
  size_t capacity() const { return capacity_; }
  void set_capacity(size_t rows) { capacity_ = rows; }
  // Returns the number of calls of find_or_insert() since the last call.
  size_t take_requests() { return std::exchange(requests_, 0); }

  size_t size() const { return index_.size(); }
  size_t bytes_per_row() const { return bytes_per_row(row_length_, with_base_); }
  size_t bytes() const { return size() * bytes_per_row(); }
  bool has_bases() const { return with_base_; }

  [[nodiscard]] std::shared_lock<std::shared_mutex> lock_shared() const {
    return std::shared_lock(mutex_);
  }
  [[nodiscard]] std::unique_lock<std::shared_mutex> lock() { return std::unique_lock(mutex_); }

  // Returns the key's slot, or kNoSlot.
  uint32_t find(Key key) const { return index_.find(key); }
  // The same for many keys, which is faster.
  void find(std::span<const Key> keys, std::vector<uint32_t>& slots) const;

  CacheEntry& entry(uint32_t slot) const {
    return *reinterpret_cast<CacheEntry*>(chunks_[slot >> shift_] + (slot & mask_) * slot_bytes_);
  }
  float* value(uint32_t slot) const { return reinterpret_cast<float*>(&entry(slot) + 1); }
  float* base(uint32_t slot) const { return value(slot) + stride_ / 2; }
  // Call this at position `i` of a loop over `slots`.
  [[gnu::always_inline]] void prefetch_ahead(std::span<const uint32_t> slots, size_t i) const {
    if (i + kPrefetchDistance >= slots.size() || slots[i + kPrefetchDistance] == kNoSlot) return;
    __builtin_prefetch(&entry(slots[i + kPrefetchDistance]));
    prefetch_row(value(slots[i + kPrefetchDistance]), stride_);
  }
  // The same for a loop that erases `slots`. It also loads a later key's place in the index.
  [[gnu::always_inline]] void prefetch_for_erasing(std::span<const uint32_t> slots,
                                                   size_t i) const {
    if (i + 2 * kPrefetchDistance >= slots.size()) return;
    __builtin_prefetch(&entry(slots[i + 2 * kPrefetchDistance]));
    index_.prefetch(entry(slots[i + kPrefetchDistance]).key);
  }
  [[gnu::always_inline]] void prefetch_key(Key key) const { index_.prefetch(key); }

  // A subscribed or leased copy is at least as complete as its owner's last round, even if the
  // round did not include its row.
  Clock complete(const CacheEntry& copy) const {
    return copy.is_subscribed() ? std::max(copy.complete, rounds_[copy.owner.value])
                                : copy.complete;
  }
  bool is_fresh(const CacheEntry& copy, Clock needed) const {
    return copy.state >= CacheEntry::State::temporary && complete(copy) >= needed;
  }

  // The following need the exclusive lock.
  // Makes an invalid entry if the key has none.
  uint32_t find_or_insert(Key key, NodeId owner);
  void erase(uint32_t slot);
  // Returns the memory of the free slots from capacity() on. Their entries still read as free.
  void release_memory();
  void set_round(NodeId owner, Clock clock) { rounds_[owner.value] = clock; }

  // All slots below this number have entries, some of which are free.
  uint32_t slots() const { return slots_; }

 private:
  const uint32_t row_length_;
  const bool with_base_;
  size_t capacity_;
  size_t requests_ = 0;
  const size_t stride_;          // the floats of a value together with its base
  const size_t slot_bytes_;      // an entry, followed by its value and its base
  const uint32_t shift_, mask_;  // split a slot into a chunk and a position in it
  mutable std::shared_mutex mutex_;
  KeyIndex index_;
  ChunkPool pool_;
  std::vector<std::byte*> chunks_;  // pieces of memory, each with 2^shift_ slots
  uint32_t slots_ = 0;
  std::vector<uint32_t> free_slots_;
  std::vector<Clock> rounds_;  // by owner: the `complete` of its last round of refreshes
};

}  // namespace hemiola::table
