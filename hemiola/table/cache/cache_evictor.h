// Decides which copies of other nodes' rows of parameters a node keeps in its cache. The node that
// stores a row is its *owner*.
//
// A temporary copy is dropped after the steps for which it was fetched. A *subscription*, which is
// a copy that the owner keeps fresh, is dropped when no worker wants the row, or when it is
// refreshed repeatedly without being read. When the cache exceeds its budget, the CLOCK algorithm
// evicts copies that were not used lately. A copy's unsent changes go to the owner first, so
// dropping it costs only a later fetch.
//
// Time is counted in ticks (ends of steps), summed over all workers that use the cache.
//
// A *lease* is a subscription whose holder is the only one to use the row, and may therefore delay
// its changes.
#pragma once

#include <map>
#include <vector>

#include "hemiola/table/cache/update_sender.h"
#include "hemiola/table/cache/wanted_rows.h"
#include "hemiola/table/records.h"

namespace hemiola::table {

// The caller holds the cache's exclusive lock, and ends each operation with finish() or
// tell_owners().
class CacheEvictor {
 public:
  CacheEvictor(Context& context, NodeTable& table, RowCache& cache, UpdateSender& sender,
               const WantedRows& wanted);

  // Keeps the temporary copy in this slot of the cache for the next `clocks` steps.
  void keep_for(uint32_t slot, int64_t clocks);
  // Drops the copy as soon as possible, unless there is a reason to keep it.
  void review(uint32_t slot);
  // The owner has refreshed a subscribed copy.
  void count_refresh(uint32_t slot);
  void tick();
  // A worker has given up its pointers to copies, so some of them may now be evicted.
  void note_unpinned() { size_of_next_search_ = 0; }

  // The owner wants these leases back: sends their changes, and keeps only copies that are in use.
  void end_leases(NodeId owner, std::span<const Key> keys);

  // Sends the changes of the copies that were dropped, and ends their subscriptions.
  void tell_owners();
  // Evicts down to the budget, and tells the owners.
  void finish();

 private:
  bool can_drop(const CacheEntry& copy) const;
  bool is_useless(const CacheEntry& copy) const;
  // Arranges for the slot to be reviewed at that tick.
  void schedule(uint32_t slot, int64_t tick);
  void drop(uint32_t slot);
  void evict();

  Context& context_;
  NodeTable& table_;
  RowCache& cache_;
  UpdateSender& sender_;
  const WantedRows& wanted_;
  // The ticks that pass while each worker takes one step.
  const int64_t ticks_per_clock_;
  int64_t ticks_ = 0;
  // Slots to review, by tick. A slot may have another copy by then, which does no harm.
  std::map<int64_t, std::vector<uint32_t>> reviews_;
  uint32_t hand_ = 0;               // of the CLOCK algorithm
  size_t size_of_next_search_ = 0;  // a smaller cache is not searched for copies to evict
  // By owner, the ended subscriptions that tell_owners() has yet to report.
  KeyLists unsubscribed_;
};

}  // namespace hemiola::table
