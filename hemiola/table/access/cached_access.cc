#include "hemiola/table/access/cached_access.h"

#include <algorithm>
#include <array>
#include <numeric>

namespace hemiola::table {
namespace {

void list_leased_out(std::span<const Key> keys, std::span<const OwnedRow> rows, FetchCall& fetch) {
  for (size_t i = 0; i < keys.size(); ++i) {
    if (rows[i].flags && rows[i].has(OwnedRow::kLeased)) fetch.leased_out.push_back(keys[i]);
  }
}

}  // namespace

CachedAccess::CachedAccess(TableSet& tables, NodeTable& table, CallPoster& calls, TableStats& stats)
    : ShardedAccess(tables, table, calls, stats),
      cache_(*table.caches[table.cache_of(calls.worker())]) {
  for (const NodeId owner : table.owners)
    in_place_.push_back(table.uses_own_rows_in_place() && owner == tables.place().self);
}

CachedAccess::~CachedAccess() { table_.leave_unreported(uses_.owned); }

void CachedAccess::find_own(std::span<const Key> keys, bool creates) {
  own_.resize(keys.size());
  table_.store->find(keys, own_);
  if (creates && table_.uses_own_rows_in_place()) table_.store->create_missing(keys, own_);
}

void CachedAccess::list_remote_keys(ReadTime time, std::span<const Key> keys) {
  remote_keys_.resize(keys.size());
  remote_positions_.resize(keys.size());
  fetch_.leased_out.clear();
  size_t remote = 0;
  for (uint32_t i = 0; i < keys.size(); ++i) {
    remote_keys_[remote] = keys[i];
    remote_positions_[remote] = i;
    remote += is_in_place(own_[i].partition) ? 0 : 1;
  }
  remote_keys_.resize(remote);
  if (table_.policy.leases()) list_leased_out(keys, own_, fetch_);
  count_own_rows(time, keys.size() - remote - fetch_.leased_out.size());
}

template <class Use>
void CachedAccess::find_copies(ReadTime time, Use&& use) {
  fetch_.keys.clear();
  fetched_positions_.clear();
  if (remote_keys_.empty()) return;
  calls_.wait_for_pushes();
  const auto guard = cache_.lock_shared();
  cache_.find(remote_keys_, slots_);
  for (size_t i = 0; i < slots_.size(); ++i) {
    cache_.prefetch_ahead(slots_, i);
    CacheEntry* const copy = slots_[i] == RowCache::kNoSlot ? nullptr : &cache_.entry(slots_[i]);
    if (copy == nullptr || !cache_.is_fresh(*copy, time.needed)) {
      fetch_.keys.push_back(remote_keys_[i]);
      fetched_positions_.push_back(remote_positions_[i]);
      continue;
    }
    copy->used.store(true, std::memory_order_relaxed);
    ++(copy->state == CacheEntry::State::leased ? stats_.local_rows : stats_.remote_rows);
    stats_.staleness.add(time.clock.value - cache_.complete(*copy).value);
    use(remote_positions_[i], slots_[i]);
  }
}

void CachedAccess::count_fetched(ReadTime time) {
  const size_t missing = missing_rows();
  stats_.missed_rows += missing;
  stats_.remote_rows += missing;
  stats_.bytes_out += missing * table_.format.key_bytes();
  const auto guard = cache_.lock_shared();
  for (size_t i = 0; i < fetch_.keys.size(); ++i) {
    stats_.staleness.add(time.clock.value - cache_.complete(cache_.entry(fetch_.slots[i])).value);
  }
}

bool CachedAccess::begin_round(const Round& round) {
  fetch_.leased_out.clear();
  if (round.is_last && table_.policy.leases() && !table_.is_local) {
    const std::span<const Key> keys = round.batch->own_keys();
    list_leased_out(keys, round.batch->own_rows.find(*table_.store, keys), fetch_);
  }
  remote_keys_.assign(round.keys.begin(), round.keys.end());
  remote_positions_.resize(round.keys.size());
  std::iota(remote_positions_.begin(), remote_positions_.end(), 0U);
  find_copies(round.time, [&, copy = vec().copy](size_t position, uint32_t slot) {
    copy(round.out[position], cache_.value(slot), round.out.columns);
  });
  return missing_rows() > 0;
}

void CachedAccess::end_round(const Round& round) {
  if (missing_rows() == 0) return;
  count_fetched(round.time);
  const auto copy = vec().copy;
  const auto guard = cache_.lock_shared();
  for (size_t i = 0; i < fetch_.keys.size(); ++i) {
    copy(round.out[fetched_positions_[i]], fetch_.rows[i], round.out.columns);
    cache_.entry(fetch_.slots[i]).pins.fetch_sub(1, std::memory_order_release);
  }
}

void CachedAccess::rows(ReadTime time, std::span<const Key> keys, Access access,
                        std::span<float*> out) {
  find_own(keys, true);
  list_remote_keys(time, keys);
  std::vector<uint32_t>& pinned = access == Access::write ? uses_.written : uses_.read;
  find_copies(time, [&](size_t position, uint32_t slot) {
    cache_.entry(slot).pins.fetch_add(1, std::memory_order_relaxed);
    pinned.push_back(slot);
    out[position] = cache_.value(slot);
  });
  if (missing_rows() > 0) {
    fetch_.needed = time.needed;
    fetch_.kind = ReadKind::pull;
    fetch_.requested = nullptr;
    calls_.fetch(std::array{&fetch_}, time.clock);
    count_fetched(time);
  }
  for (size_t i = 0; i < fetch_.keys.size(); ++i) {
    pinned.push_back(fetch_.slots[i]);
    out[fetched_positions_[i]] = fetch_.rows[i];
  }
  const bool reports = access == Access::write && reports_changes();
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!is_in_place(own_[i].partition)) continue;
    out[i] = own_[i].values;
    if (reports) uses_.owned.push_back(own_[i]);
  }
}

void CachedAccess::prepare_push(ReadTime time, std::span<const Key> keys,
                                std::span<const float> updates) {
  ShardedAccess::prepare_push(time, keys, updates);
  // A strict table's owner holds pushes back, so the worker needs a copy to see its own.
  if (table_.uses_own_rows_in_place()) return;
  pointers_.resize(pushed_->keys.size());
  rows(time, pushed_->keys, Access::read, pointers_);
}

void CachedAccess::is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) {
  // Under `replicate`, a row stays in the cache from its first use, so a sampler may draw any row.
  if (table_.is_local || (table_.policy.replicates_all() && table_.policy.fits())) {
    std::fill_n(out.begin(), keys.size(), uint8_t{1});
    return;
  }
  find_own(keys, false);
  const auto guard = cache_.lock_shared();
  cache_.find(keys, slots_);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (is_in_place(own_[i].partition)) {
      out[i] = !table_.policy.leases() || !own_[i].flags || !own_[i].has(OwnedRow::kLeased);
    } else {
      out[i] =
          slots_[i] != RowCache::kNoSlot && cache_.is_fresh(cache_.entry(slots_[i]), time.needed);
    }
  }
}

std::vector<Key> CachedAccess::announce(std::span<const Key> keys, Clock, Clock) {
  const KeyBatch& batch = batch_of(keys);
  // Where other nodes may lease this node's rows, the event loop needs intents for those too.
  const auto announced = table_.policy.follows_intents() ? batch.keys : batch.remote_keys();
  return {announced.begin(), announced.end()};
}

}  // namespace hemiola::table
