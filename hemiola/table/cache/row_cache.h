// A node's cached copies of rows (vectors of parameters) that other nodes own. All workers of the
// node share this cache, except under the setting "bsp strict" (bitwise reproducible synchronous
// training), where each has its own. Each copy has an *entry* with its metadata, and an index maps
// the keys of rows to entries.
//
// A copy has a *value*, which workers read and change in place, and it may have a *base*: the value
// that its owner knows, or will know when this node's pushes (messages with updates) have arrived.
// The difference between value and base is what has not been sent to the owner yet. Copies have no
// base if every update is sent to the owner at once. A worker *pins* the copies to which it holds
// pointers, and these are not evicted.
//
// Thread safety: only the node's event loop, which handles its messages, changes the index and the
// entries, under the exclusive lock if the change concerns what workers read: the index, an entry's
// `state` and `complete`, and `rounds_`. The exceptions are the atomic fields `pins` and `used`,
// which workers change too. Workers take the shared lock once for a list of keys. Values are
// protected by latches, which are short-lived locks on rows.
//
// An entry is *temporary* (the owner keeps no record of the copy), *subscribed* (the owner
// refreshes it, in batches called *rounds*), or *leased* (this node is the only subscriber, and may
// delay sending its changes). A *clock* is a worker's number of completed training steps, and an
// update belongs to the clock at which it was made.
#pragma once

#include <atomic>
#include <memory>
#include <shared_mutex>
#include <vector>

#include "hemiola/table/cache/push_log.h"
#include "hemiola/table/store/chunk_pool.h"
#include "hemiola/table/store/key_index.h"

namespace hemiola::table {

struct alignas(16) CacheEntry {
  enum class State : uint8_t {
    free,     // the entry is unused
    invalid,  // the copy must be fetched before it is read
    temporary,
    subscribed,
    leased,
  };

  Key key;
  // Where the log of sent pushes (PushLog) has this node's last update of the row, if one was
  // pushed since the entry was made.
  RecordRef last_push;
  // When the cache's eviction policy (CacheEvictor) next checks whether to drop the copy. Time is
  // measured by adding up the steps of the workers that use this cache.
  int64_t next_review = 0;
  Clock complete;   // the copy contains all updates of clocks below this one
  Clock requested;  // the highest `complete` that an unanswered request has asked for
  NodeId owner;
  uint32_t pulls_in_flight = 0;  // unanswered requests to the owner for this row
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

  // `row_length` is in floats and `capacity` in rows. `with_base` says whether copies have a base,
  // and `nodes` is the number of nodes in the job.
  RowCache(uint32_t row_length, bool with_base, size_t capacity, uint32_t nodes);

  size_t capacity() const { return capacity_; }
  size_t size() const { return index_.size(); }
  size_t bytes() const { return size() * bytes_per_row(row_length_, with_base_); }
  bool has_bases() const { return with_base_; }

  [[nodiscard]] std::shared_lock<std::shared_mutex> lock_shared() const {
    return std::shared_lock(mutex_);
  }
  [[nodiscard]] std::unique_lock<std::shared_mutex> lock() { return std::unique_lock(mutex_); }

  // Returns the *slot* (the number of the entry) of a key, or kNoSlot.
  uint32_t find(Key key) const { return index_.find(key); }
  // The same for many keys, which is faster.
  void find(std::span<const Key> keys, std::vector<uint32_t>& slots) const;

  CacheEntry& entry(uint32_t slot) const {
    return *reinterpret_cast<CacheEntry*>(chunks_[slot >> shift_] + (slot & mask_) * slot_bytes_);
  }
  float* value(uint32_t slot) const { return reinterpret_cast<float*>(&entry(slot) + 1); }
  float* base(uint32_t slot) const { return value(slot) + stride_ / 2; }
  // Call this at position `i` of a loop over `slots`. It loads a later entry into the processor's
  // cache.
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

  // The copy contains all updates of clocks below the result. A subscribed or leased copy is at
  // least as complete as its owner's last round of refreshes, even if the round did not include its
  // row.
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
  void set_round(NodeId owner, Clock clock) { rounds_[owner.value] = clock; }

  // All slots below this number have entries, some of which are free.
  uint32_t slots() const { return slots_; }

 private:
  const uint32_t row_length_;
  const bool with_base_;
  const size_t capacity_;
  const size_t stride_;          // the floats of a value together with its base
  const size_t slot_bytes_;      // an entry, followed by its value and its base
  const uint32_t shift_, mask_;  // split a slot into a chunk and a position in it
  mutable std::shared_mutex mutex_;
  KeyIndex index_;
  ChunkPool pool_;                  // allocates the chunks
  std::vector<std::byte*> chunks_;  // pieces of memory, each with 2^shift_ slots
  uint32_t slots_ = 0;
  std::vector<uint32_t> free_slots_;
  std::vector<Clock> rounds_;  // by owner: the `complete` of its last round of refreshes
};

}  // namespace hemiola::table
