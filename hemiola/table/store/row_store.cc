#include "hemiola/table/store/row_store.h"

#include <algorithm>
#include <bit>
#include <mutex>

#include "hemiola/error.h"
#include "hemiola/table/store/key_index.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola::table {
namespace {

// A partition keeps push counts for as many keys as it has rows, but for at least this many. For a
// whole table this minimum amounts to 4 million keys and 32 MB.
constexpr size_t kLeastCountedKeys = 4096;

}  // namespace

RowStore::RowStore(const TableSpec& spec, uint32_t admit_after)
    : admit_after_(admit_after),
      shape_(spec),
      partitions_(shape_.partitioning.count()),
      owned_(partitions_.size()),
      push_counts_(admit_after > 1 ? partitions_.size() : 0) {}

void RowStore::find(std::span<const Key> keys, std::span<OwnedRow> out,
                    const RowTargets* copies) const {
  if (partitioning().sparse()) return find_sparse(keys, out, copies);
  // An owned dense partition never changes its structure, so no lock is needed.
  for (size_t i = 0; i < keys.size(); ++i) {
    const uint32_t number = partitioning().partition_of(keys[i]);
    const Partition* const rows = owned(number);
    out[i] =
        rows ? rows->owned_row(partitioning().slot_of(keys[i])) : OwnedRow{.partition = number};
  }
  const auto copy = vec().copy;
  for (size_t i = 0; copies && i < keys.size(); ++i) {
    if (i + kPrefetchDistance < keys.size())
      prefetch_row(out[i + kPrefetchDistance].values, copies->columns);
    if (out[i].values) copy((*copies)[i], out[i].values, copies->columns);
  }
}

// A look-up misses the processor's cache four times: in the partition (if there are many tables),
// the index, the list of chunks, and the row. It therefore has five stages, each of which
// prefetches for the next. In every turn of the loop each stage works on another key, so that the
// misses of many keys overlap.
void RowStore::find_sparse(std::span<const Key> keys, std::span<OwnedRow> out,
                           const RowTargets* copies) const {
  // How many keys each stage is behind the first.
  constexpr size_t kIndexLag = kPrefetchDistance / 2, kSlotLag = kIndexLag + kPrefetchDistance,
                   kRowLag = kSlotLag + kPrefetchDistance / 2,
                   kLastLag = kRowLag + kPrefetchDistance;
  constexpr size_t kInFlight = std::bit_ceil(kLastLag + 1);
  uint64_t hashes[kInFlight];
  const size_t wanted_floats = copies ? shape_.key_floats + copies->columns : shape_.stride;
  const auto copy = vec().copy;
  const auto guard = lock_shared();
  // Before a stage has begun, its index wraps around, and so is not below the number of keys.
  for (size_t turn = 0; turn < keys.size() + kLastLag; ++turn) {
    if (turn < keys.size()) {
      const uint64_t hash = hashes[turn % kInFlight] = hash_of(keys[turn]);
      out[turn] = {.partition = partition_of_hash(hash), .slot = Partition::kNoSlot};
      if (const Partition* rows = owned(out[turn].partition)) rows->prefetch_members();
    }
    if (const size_t i = turn - kIndexLag; i < keys.size() && owned(out[i].partition))
      owned(out[i].partition)->prefetch_index(hashes[i % kInFlight]);
    if (const size_t i = turn - kSlotLag; i < keys.size() && owned(out[i].partition)) {
      const Partition& rows = *owned(out[i].partition);
      out[i].slot = rows.probable_slot(hashes[i % kInFlight]);
      if (out[i].slot != Partition::kNoSlot) rows.prefetch_address(out[i].slot);
    }
    if (const size_t i = turn - kRowLag; i < keys.size() && out[i].slot != Partition::kNoSlot) {
      out[i] = owned(out[i].partition)->owned_row(out[i].slot);
      prefetch_row(out[i].values - shape_.key_floats, wanted_floats);
    }
    if (const size_t i = turn - kLastLag; i < keys.size()) {
      OwnedRow& found = out[i];
      if (found.values != nullptr && key_of(found) != keys[i]) {
        const Partition& rows = *owned(found.partition);
        found.slot = rows.find(keys[i], hashes[i % kInFlight]);
        if (found.slot != Partition::kNoSlot) found = rows.owned_row(found.slot);
      }
      if (found.slot == Partition::kNoSlot) {
        found = {.partition = found.partition};
      } else if (copies != nullptr) {
        copy((*copies)[i], found.values, copies->columns);
      }
    }
  }
}

void RowStore::create_missing(std::span<const Key> keys, std::span<OwnedRow> out) {
  if (!partitioning().sparse()) return;
  std::unique_lock guard(mutex_, std::defer_lock);
  for (size_t i = 0; i < keys.size(); ++i) {
    Partition* const rows = out[i].values == nullptr ? owned(out[i].partition) : nullptr;
    if (rows == nullptr) continue;
    if (!guard) guard.lock();
    // The row may exist by now, because the key repeats or another thread has created it.
    const uint64_t hash = hash_of(keys[i]);
    const uint32_t slot = rows->find(keys[i], hash);
    if (slot == Partition::kNoSlot && admit_after_ > 1 && !admit(out[i].partition, hash)) continue;
    out[i] = rows->owned_row(slot == Partition::kNoSlot ? rows->append(keys[i]) : slot);
  }
}

bool RowStore::admit(uint32_t partition, uint64_t hash) {
  PushCounts& counts = push_counts_[partition];
  const size_t capacity = std::max<size_t>(kLeastCountedKeys, owned(partition)->size());
  if (counts.add(hash, capacity) < admit_after_) return false;
  counts.forget(hash);
  return true;
}

uint32_t RowStore::pushes_to_admit(Key key) const {
  if (push_counts_.empty()) return 1;
  const auto guard = lock_shared();
  return admit_after_ - push_counts_[partitioning().partition_of(key)].count(hash_of(key));
}

size_t RowStore::bytes_of_push_counts() const {
  size_t bytes = 0;
  for (const PushCounts& counts : push_counts_) bytes += counts.bytes();
  return bytes;
}

std::span<const uint64_t> RowStore::push_counts(uint32_t partition) const {
  return push_counts_.empty() ? std::span<const uint64_t>() : push_counts_[partition].entries();
}

void RowStore::set_push_counts(uint32_t partition, std::span<const uint64_t> entries) {
  if (push_counts_.empty() || push_counts_[partition].assign(entries)) return;
  throw Error("the counts for `admit_after` of table `" + shape_.spec.name +
              "` are damaged; resume from an older checkpoint");
}

Key RowStore::key_of(const OwnedRow& row) const {
  if (!partitioning().sparse()) return partitioning().key_at(row.partition, row.slot);
  uint64_t key = 0;
  std::memcpy(&key, row.values - shape_.key_floats, sizeof key);
  return Key{key};
}

std::optional<Parameters::Direct> RowStore::array() const {
  if (array_.size() == 0) return std::nullopt;
  return Parameters::Direct{array_.data(), shape_.stride};
}

void RowStore::own(uint32_t number, bool with_flags) {
  owned_[number] = partition(number);
  owned_[number]->become_owned(with_flags);
}

void RowStore::disown(uint32_t number) {
  if (owned_[number] == nullptr) return;
  std::exchange(owned_[number], nullptr)->become_backup();
  if (!push_counts_.empty()) push_counts_[number] = {};
}

void RowStore::drop(uint32_t number) {
  disown(number);
  partitions_[number].reset();
}

Partition& RowStore::reset(uint32_t number) {
  drop(number);  // first, so that the new copy can reuse its memory
  partitions_[number] = std::make_unique<Partition>(shape_, number);
  return *partitions_[number];
}

void RowStore::remove_rows(uint32_t number, std::span<const uint32_t> slots) {
  owned(number)->remove(slots);
  removals_ += slots.size();
}

void RowStore::make_array() {
  const TableSpec& spec = shape_.spec;
  array_ = Arena<float>(spec.rows * shape_.stride);
  for (uint64_t key = 0; key < spec.rows && !starts_as_zeros(spec); ++key) {
    initialise_row(spec, Key{key}, {array_.data() + key * shape_.stride, spec.row_length});
  }
  for (uint32_t number = 0; number < partitions_.size(); ++number) {
    partitions_[number] = std::make_unique<Partition>(shape_, number, array_.data());
  }
}

std::span<OwnedRow> FoundRows::find(const RowStore& store, std::span<const Key> keys,
                                    const RowTargets* copies) {
  removals_ = store.removals();
  rows_.resize(keys.size());
  store.find(keys, rows_, copies);
  return rows_;
}

std::span<OwnedRow> FoundRows::find_or_create(RowStore& store, std::span<const Key> keys) {
  if (removals_ != store.removals()) find(store, keys);
  store.create_missing(keys, rows_);
  return rows_;
}

}  // namespace hemiola::table
