#include "hemiola/table/cache/row_cache.h"

#include <algorithm>
#include <bit>

namespace hemiola::table {
namespace {

constexpr size_t kCacheChunkFloats = size_t{1} << 16;
constexpr size_t kIndexBytesPerRow = 48;
constexpr size_t kDirectoryBytesPerRow = 96;

size_t floats_per_copy(uint32_t row_length, bool with_base) {
  return size_t{row_stride(row_length)} * (with_base ? 2 : 1);
}

}  // namespace

size_t RowCache::bytes_per_row(uint32_t row_length, bool with_base) {
  return floats_per_copy(row_length, with_base) * sizeof(float) + sizeof(CacheEntry) +
         kIndexBytesPerRow + kDirectoryBytesPerRow;
}

RowCache::RowCache(uint32_t row_length, bool with_base, size_t capacity, uint32_t nodes)
    : row_length_(row_length),
      with_base_(with_base),
      capacity_(capacity),
      stride_(floats_per_copy(row_length, with_base)),
      slot_bytes_(sizeof(CacheEntry) + (stride_ * sizeof(float) + 15) / 16 * 16),
      shift_(static_cast<uint32_t>(std::bit_width(
          std::min(kCacheChunkFloats / stride_, std::clamp<size_t>(capacity, 16, 1024)) / 2))),
      mask_((1U << shift_) - 1),
      rounds_(nodes) {}

void RowCache::find(std::span<const Key> keys, std::vector<uint32_t>& slots) const {
  slots.resize(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i + 2 * kPrefetchDistance < keys.size()) index_.prefetch(keys[i + 2 * kPrefetchDistance]);
    slots[i] = index_.find(keys[i]);
  }
}

uint32_t RowCache::find_or_insert(Key key, NodeId owner) {
  ++requests_;
  const uint32_t next = free_slots_.empty() ? slots_ : free_slots_.back();
  const uint32_t slot = index_.find_or_insert(key, next);
  if (slot != next) return slot;
  if (free_slots_.empty()) {
    if (slots_++ >> shift_ == chunks_.size()) {
      chunks_.push_back(static_cast<std::byte*>(pool_.allocate(slot_bytes_ << shift_)));
    }
  } else {
    free_slots_.pop_back();
  }
  CacheEntry& new_entry = *std::construct_at(&entry(slot));
  new_entry.key = key;
  new_entry.owner = owner;
  new_entry.state = CacheEntry::State::invalid;
  return slot;
}

void RowCache::erase(uint32_t slot) {
  index_.erase(entry(slot).key);
  entry(slot).state = CacheEntry::State::free;
  entry(slot).dirty = false;
  free_slots_.push_back(slot);
}

void RowCache::release_memory() {
  bool is_chunk_free = true;
  for (uint32_t slot = slots_; slot-- > capacity_;) {
    const bool is_free = entry(slot).state == CacheEntry::State::free;
    if (is_free && slot + 1 == slots_) --slots_;
    is_chunk_free &= is_free;
    if ((slot & mask_) == 0 && std::exchange(is_chunk_free, true))
      pool_.release_pages(chunks_[slot >> shift_], slot_bytes_ << shift_);
  }
  std::erase_if(free_slots_, [&](uint32_t slot) { return slot >= slots_; });
  // The released slots are reused last.
  std::ranges::partition(free_slots_, [&](uint32_t slot) { return slot >= capacity_; });
  index_.shrink();
}

}  // namespace hemiola::table
