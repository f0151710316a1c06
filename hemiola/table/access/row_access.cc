#include "hemiola/table/access/row_access.h"

#include <algorithm>
#include <array>

namespace hemiola::table {
namespace {

// A pull pins its rows, so a long one is done in parts of this size.
constexpr size_t kPullPartBytes = size_t{4} << 20;

}  // namespace

RowAccess::RowAccess(TableSet& tables, NodeTable& table, CallPoster& calls, TableStats& stats)
    : tables_(tables),
      table_(table),
      cache_(*table.caches[table.cache_of(calls.worker())]),
      calls_(calls),
      stats_(stats),
      finder_(*table.store),
      initial_(table.format.length()) {
  for (const NodeId owner : table.owners)
    in_place_.push_back(table.uses_own_rows_in_place() && owner == tables.place().self);
  fetch_.table = table.id;
}

RowAccess::~RowAccess() { table_.leave_unreported(uses_.owned, {}); }

void RowAccess::find_own(std::span<const Key> keys, bool creates) {
  own_ = creates && table_.uses_own_rows_in_place() ? finder_.find_or_create(keys)
                                                    : finder_.find(keys);
}

void RowAccess::list_remote_keys(ReadTime time, std::span<const Key> keys) {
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
  for (size_t i = 0; i < keys.size() && table_.policy.leases(); ++i) {
    if (own_[i].flags && own_[i].has(OwnedRow::kLeased)) fetch_.leased_out.push_back(keys[i]);
  }
  // The staleness of an owned row is the distance from this worker's clock to the slowest worker's.
  const size_t local = keys.size() - remote - fetch_.leased_out.size();
  stats_.local_rows += local;
  if (!table_.is_local)
    stats_.staleness.add(time.clock.value - tables_.slowest.load(std::memory_order_relaxed), local);
}

template <class Use>
void RowAccess::find_copies(ReadTime time, Use&& use) {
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

void RowAccess::count_fetched(ReadTime time) {
  const size_t missing = missing_rows();
  stats_.missed_rows += missing;
  stats_.remote_rows += missing;
  stats_.bytes_out += missing * table_.format.key_bytes();
  const auto guard = cache_.lock_shared();
  for (size_t i = 0; i < fetch_.keys.size(); ++i) {
    stats_.staleness.add(time.clock.value - cache_.complete(cache_.entry(fetch_.slots[i])).value);
  }
}

FetchCall* RowAccess::begin_pull(ReadTime time, ReadKind kind, std::span<const Key> keys,
                                 RowTargets out) {
  // All keys are looked up at once, so that a push to the same keys can reuse the result.
  pull_ = {time, keys, finder_.find(keys, copies_while_finding() ? &out : nullptr), out};
  fetch_.needed = time.needed;
  fetch_.requested = keys.data() == distinct_.keys().data() ? &distinct_ : nullptr;
  // All rows of a dense table exist, so a look-up may as well subscribe to them.
  fetch_.kind = table_.options.spec.sparse() ? kind : ReadKind::pull;
  return pull_parts();
}

FetchCall* RowAccess::continue_pull() {
  count_fetched(pull_.time);
  finish_part();
  return pull_parts();
}

FetchCall* RowAccess::pull_parts() {
  const size_t max_rows_per_part = kPullPartBytes / table_.format.float_form().bytes() + 1;
  const auto copy = vec().copy;
  for (; !pull_.keys.empty(); finish_part()) {
    const std::span<const Key> keys =
        pull_.keys.first(std::min(max_rows_per_part, pull_.keys.size()));
    own_ = pull_.own.first(keys.size());
    list_remote_keys(pull_.time, keys);
    find_copies(pull_.time, [&, out = pull_.out](size_t position, uint32_t slot) {
      copy(out[position], cache_.value(slot), out.columns);
    });
    if (missing_rows() > 0) return &fetch_;
  }
  return nullptr;
}

void RowAccess::finish_part() {
  const auto copy = vec().copy;
  const std::span<const Key> keys = pull_.keys.first(own_.size());
  const RowTargets out = pull_.out;
  pull_ = {pull_.time, pull_.keys.subspan(keys.size()), pull_.own.subspan(keys.size()),
           out.after(keys.size())};
  if (!fetch_.keys.empty()) {
    const auto guard = cache_.lock_shared();
    for (size_t i = 0; i < fetch_.keys.size(); ++i) {
      copy(out[fetched_positions_[i]], fetch_.rows[i], out.columns);
      cache_.entry(fetch_.slots[i]).pins.fetch_sub(1, std::memory_order_release);
    }
  }
  const bool are_copied = copies_while_finding();
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!are_copied && i + kPrefetchDistance < keys.size())
      prefetch_row(own_[i + kPrefetchDistance].values, out.columns);
    if (!is_in_place(own_[i].partition) || (are_copied && own_[i].values)) continue;
    if (own_[i].values == nullptr) initialise_row(table_.options.spec, keys[i], initial_);
    copy(out[i], own_[i].values ? own_[i].values : initial_.data(), out.columns);
  }
}

void RowAccess::rows(ReadTime time, std::span<const Key> keys, Access access,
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

// Only the updates of repeated keys are copied. For the others, `updates_` points into `updates`.
void RowAccess::sum_repeated(std::span<const float> updates) {
  const std::span<const uint32_t> places = distinct_.inverse_indices();
  const size_t distinct = distinct_.keys().size(), length = table_.format.pushed_length();
  const size_t max_sums = std::min(distinct, places.size() - distinct);
  if (sums_.size() < max_sums * length) sums_.resize(max_sums * length);
  distinct_.find_repetitions();
  updates_.resize(distinct);
  for (size_t place = 0; place < distinct; ++place)
    updates_[place] = &updates[distinct_.first_positions()[place] * length];
  sum_of_.assign(distinct, nullptr);
  const VecKernels& kernels = vec();
  size_t sums = 0;
  for (const uint32_t position : distinct_.repetitions()) {
    const uint32_t place = places[position];
    if (sum_of_[place] == nullptr) {
      kernels.copy(sum_of_[place] = &sums_[sums++ * length], updates_[place], length);
      updates_[place] = sum_of_[place];
    }
    kernels.add(sum_of_[place], &updates[position * length], length);
  }
}

void RowAccess::prepare_push(ReadTime time, std::span<const Key> keys) {
  distinct_.find(keys);
  // A strict table's owner holds pushes back, so the worker needs a copy to see its own.
  if (table_.uses_own_rows_in_place()) return;
  pointers_.resize(distinct_.keys().size());
  rows(time, distinct_.keys(), Access::read, pointers_);
}

void RowAccess::push(std::span<const Key>, std::span<const float> updates, OptimizerStep step,
                     TablePush* report) {
  const RowFormat& format = table_.format;
  const size_t length = format.pushed_length();
  const std::span<const Key> keys = distinct_.keys();
  sum_repeated(updates);
  find_own(keys, true);
  const bool reports = reports_changes();
  RemoteUpdates* const remote = report ? &report->remote : nullptr;
  if (remote && remote->values.size() < keys.size() * length)
    remote->values.resize(keys.size() * length);
  const auto copy = vec().copy;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i + kPrefetchDistance < keys.size())
      prefetch_row(own_[i + kPrefetchDistance].values, format.length());
    if (!is_in_place(own_[i].partition)) {
      copy(&remote->values[remote->keys.size() * length], updates_[i], length);
      remote->keys.push_back(keys[i]);
      continue;
    }
    if (own_[i].values == nullptr) continue;  // the row has not been admitted yet
    const LatchGuard guard(*table_.latches, own_[i].values);
    format.apply(format.pushed_kind(), step, own_[i].values, updates_[i]);
    if (reports) report->owned.push_back(own_[i]);
  }
  if (report == nullptr) return;
  stats_.pushed_rows += remote->keys.size();
  stats_.bytes_out += remote->keys.size() * (format.key_bytes() + length * sizeof(float));
  remote->step = step;
  report->table = table_.id;
}

void RowAccess::is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) {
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

std::vector<Key> RowAccess::keys_to_announce(std::span<const Key> keys) {
  distinct_.find(keys);
  std::vector<Key> announced(distinct_.keys().begin(), distinct_.keys().end());
  // Where other nodes may lease this node's rows, the event loop needs intents for those too.
  if (table_.policy.follows_intents()) return announced;
  const Partitioning& partitioning = table_.store->partitioning();
  size_t count = 0;
  for (const Key key : distinct_.keys()) {
    announced[count] = key;
    count += is_in_place(partitioning.partition_of(key)) ? 0 : 1;
  }
  announced.resize(count);
  return announced;
}

}  // namespace hemiola::table
