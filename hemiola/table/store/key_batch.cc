#include "hemiola/table/store/key_batch.h"

#include <algorithm>
#include <bit>
#include <numeric>

#include "hemiola/table/store/key_index.h"

namespace hemiola::table {
namespace {

// Shorter lists are cheap anyway, and longer ones would take too much memory.
constexpr size_t kShortestRemembered = 16, kLongestRemembered = size_t{1} << 17;

}  // namespace

KeyBatch& KeyBatcher::batch_of(std::span<const Key> list) {
  Entry* entry = &unremembered_;
  if (list.size() >= kShortestRemembered && list.size() <= kLongestRemembered) {
    for (Entry& known : recent_) {
      if (same_keys(known.list, list)) return known.batch;
    }
    entry = &recent_[remembered_++ % recent_.size()];
    entry->list.assign(list.begin(), list.end());
  }
  entry->batch.own_rows.forget();
  remove_repetitions(list, entry->batch);
  group(*entry);
  cut_into_parts(entry->batch);
  return entry->batch;
}

void KeyBatcher::remove_repetitions(std::span<const Key> list, KeyBatch& batch) {
  cells_.assign(std::bit_ceil(2 * list.size() + 2), 0);
  const int shift = 64 - std::countr_zero(cells_.size());
  const size_t mask = cells_.size() - 1;
  // keys[0] stands for a free cell. It is set to the key that is being looked up, so that one
  // comparison ends the search both at a free cell and at the cell that has the key.
  if (ungrouped_.size() < list.size() + 2) ungrouped_.resize(list.size() + 2);
  batch.places.resize(list.size());
  Key* const keys = ungrouped_.data();
  uint32_t* const cells = cells_.data();
  uint32_t* const places = batch.places.data();
  uint32_t count = 0;
  for (size_t i = 0; i < list.size(); ++i) {
    const Key key = list[i];
    keys[0] = key;
    size_t at = ((key.value ^ key.value >> 32) * 0x9e3779b97f4a7c15ULL) >> shift;
    while (keys[cells[at]] != key) at = (at + 1) & mask;
    // Whether a key is new cannot be predicted, so there is no branch on it.
    const uint32_t is_new = cells[at] == 0;
    keys[count + 1] = key;
    count += is_new;
    cells[at] += is_new * count;
    places[i] = cells[at] - 1;
  }
  batch.keys = {keys + 1, count};
}

// A counting sort.
void KeyBatcher::group(Entry& entry) {
  const std::span<const Key> keys = entry.batch.keys;
  if (grouping_.owners.size() < 2) {
    ends_.assign(grouping_.owners.size(), static_cast<uint32_t>(keys.size()));
    return entry.keys.swap(ungrouped_);
  }
  const Partitioning partitioning = *grouping_.partitioning;
  ends_.assign(grouping_.owners.size(), 0);
  new_places_.resize(keys.size());
  for (size_t i = 0; i < keys.size(); ++i)
    new_places_[i] = grouping_.group_of[partitioning.partition_of(keys[i])];
  for (const uint32_t group : new_places_) ++ends_[group];
  std::exclusive_scan(ends_.begin(), ends_.end(), ends_.begin(), 0U);
  entry.keys.resize(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    new_places_[i] = ends_[new_places_[i]]++;
    entry.keys[new_places_[i]] = keys[i];
  }
  for (uint32_t& place : entry.batch.places) place = new_places_[place];
  entry.batch.keys = entry.keys;
}

void KeyBatcher::cut_into_parts(KeyBatch& batch) const {
  batch.remote.clear();
  for (size_t group = 0, first = 0; group < ends_.size(); ++group) {
    const std::optional<NodeId> owner = grouping_.owners[group];
    if (group + 1 < ends_.size() && grouping_.owners[group + 1] == owner) continue;
    for (; owner && first < ends_[group]; first += grouping_.keys_per_part) {
      const size_t count = std::min(ends_[group] - first, grouping_.keys_per_part);
      batch.remote.push_back({*owner, first, batch.keys.subspan(first, count)});
    }
    first = ends_[group];
  }
}

}  // namespace hemiola::table
