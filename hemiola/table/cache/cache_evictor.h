// Decides which copies of other nodes' rows a node keeps in its cache. The rows are those of a
// *table*, a matrix of parameters that is distributed over the nodes, and the node that stores a
// row is its *owner*. A *slot* is the position of a copy in the cache.
//
// A *temporary* copy, which the owner does not update, is dropped after the training steps for
// which it was fetched, unless the table's policy is to keep it until it is evicted
// (CachePolicy::lifetime_of_temporary() is 0). A *subscription* is a copy that the owner keeps
// fresh. If the table's policy ties subscriptions to the workers' announcements of the rows that
// they will use (CachePolicy::follows_intents()), it is dropped when no worker is expected to use
// the row any more (WantedRows). Otherwise a prefetched subscription is dropped after 4 consecutive
// refreshes without a read (6 with lossy compression), unless the node keeps copies of all rows.
// When the cache exceeds its capacity, the CLOCK (second chance) algorithm evicts copies that were
// not used lately. A copy's unsent changes go to the owner first, so dropping it costs only a later
// fetch.
//
// Time is counted in ticks (ends of steps, and barriers), summed over all workers that use the
// cache.
//
// A *lease* is a subscription to a row that only this node uses. The node may therefore delay
// sending its changes to the owner.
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
  // `context` is the state that the components of this node's tables share, and `table` is this
  // node's part of the table. `sender` sends the changes of copies to their owners.
  CacheEvictor(Context& context, NodeTable& table, RowCache& cache, UpdateSender& sender,
               const WantedRows& wanted);

  // Keeps the temporary copy in this slot of the cache while each worker takes `clocks` more steps,
  // but at most 64.
  void keep_for(uint32_t slot, int64_t clocks);
  // Checks whether the rules at the top of this file still keep the copy. If not, drops it as soon
  // as that is safe, which requires that no worker holds a pointer to it and no fetch of it is
  // pending.
  void review(uint32_t slot);
  // The owner has refreshed a subscribed copy.
  void count_refresh(uint32_t slot);
  // A worker has ended a step. Reviews the slots that are due.
  void tick();
  // A worker has given up its pointers to copies, so some of them may now be evicted.
  void note_unpinned() { size_of_next_search_ = 0; }

  // The owner ends these leases, because it or another node needs the rows. Sends their changes and
  // makes them ordinary subscriptions. Drops those that can be dropped now, unless
  // WantedRows::must_share() says that this node still needs a copy.
  void end_leases(NodeId owner, std::span<const Key> keys);

  // Sends the changes of the copies that were dropped, and ends their subscriptions.
  void notify_owners();
  // Evicts copies until the cache is within its capacity or no more can be dropped, and calls
  // notify_owners().
  void finish();

 private:
  // Whether the copy can be dropped safely at this moment.
  bool can_drop(const CacheEntry& copy) const;
  // Whether the rules at the top of this file no longer keep the copy.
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
  // Slots to review, by tick. A slot may hold a different row by then, which does no harm.
  std::map<int64_t, std::vector<uint32_t>> reviews_;
  uint32_t hand_ = 0;  // the slot at which the CLOCK algorithm has stopped
  // finish() tries to evict only if the cache holds at least this many copies. This avoids
  // repeated searches while all copies are in use.
  size_t size_of_next_search_ = 0;
  // By owner, the ended subscriptions that notify_owners() has yet to report.
  KeyLists unsubscribed_;
};

}  // namespace hemiola::table
