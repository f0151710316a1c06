// Decides which copies a node keeps in its cache.
//
// A temporary copy is dropped after CachePolicy::lifetime_of_temporary(). A subscription that
// follows intents is dropped when the row is no longer wanted. Any other prefetched subscription is
// dropped after several refreshes without a read, unless the node replicates all rows. Above the
// cache's capacity, the CLOCK algorithm evicts copies. Unsent changes go to the owner first.
//
// Time is counted in ticks (ends of steps, and barriers), summed over the cache's workers.
#pragma once

#include <map>
#include <vector>

#include "hemiola/table/cache/update_sender.h"
#include "hemiola/table/cache/wanted_rows.h"
#include "hemiola/table/records.h"

namespace hemiola::table {

// The caller holds the cache's exclusive lock, and ends each series of calls with finish() or
// notify_owners().
class CacheEvictor {
 public:
  CacheEvictor(Context& context, NodeTable& table, RowCache& cache, UpdateSender& sender,
               const WantedRows& wanted);

  // Keeps a temporary copy while each worker takes `clocks` more steps, but at most 64.
  void keep_for(uint32_t slot, int64_t clocks);
  // If the copy is no longer to be kept, drops it as soon as it is neither pinned nor being
  // fetched.
  void review(uint32_t slot);
  void count_refresh(uint32_t slot);
  // Makes a subscribed copy a temporary one, which has all updates of the clocks below `complete`.
  void unsubscribe(uint32_t slot, Clock complete);
  // A worker has ended a step. Reviews the slots that are due.
  void tick();
  void note_unpinned() { size_of_next_search_ = 0; }

  // Sends the changes of recalled leases and makes them subscriptions. Drops those that can be
  // dropped now, unless WantedRows::must_share().
  void end_leases(NodeId owner, std::span<const Key> keys);

  // Sends the changes of the copies that were dropped, and ends their subscriptions.
  void notify_owners();
  // Evicts down to the capacity as far as possible, and calls notify_owners().
  void finish();

 private:
  bool can_drop(const CacheEntry& copy) const;
  bool is_useless(const CacheEntry& copy) const;
  void schedule(uint32_t slot, int64_t tick);
  void drop(uint32_t slot);
  void evict();
  // Drops the copies in slots beyond the capacity, so that other caches can have their memory.
  void shrink();

  Context& context_;
  NodeTable& table_;
  RowCache& cache_;
  UpdateSender& sender_;
  const WantedRows& wanted_;
  const int64_t ticks_per_clock_;
  int64_t ticks_ = 0;
  // Slots to review, by tick. A slot may hold a different row by then, which does no harm.
  std::map<int64_t, std::vector<uint32_t>> reviews_;
  size_t last_capacity_ = cache_.capacity();
  uint32_t hand_ = 0;  // the slot at which the CLOCK algorithm has stopped
  // finish() evicts only from this size on, to avoid repeated searches while all copies are in use.
  size_t size_of_next_search_ = 0;
  // By owner, the ended subscriptions that notify_owners() has yet to report.
  KeyLists unsubscribed_;
};

}  // namespace hemiola::table
