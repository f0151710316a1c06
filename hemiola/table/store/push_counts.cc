#include "hemiola/table/store/push_counts.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace hemiola::table {

size_t PushCounts::position_of(uint64_t hash) const {
  if (entries_.empty()) return kBucketSize;
  const auto is_of_key = [&](uint64_t entry) {
    return entry != 0 && (entry & ~kCountMask) == hash << kCountBits;
  };
  const auto bucket = entries().subspan(start_of(hash, entries_.size()), kBucketSize);
  return static_cast<size_t>(std::ranges::find_if(bucket, is_of_key) - bucket.begin());
}

uint32_t PushCounts::count(uint64_t hash) const {
  const size_t at = position_of(hash);
  if (at == kBucketSize) return 0;
  return static_cast<uint32_t>(entries_[start_of(hash, entries_.size()) + at] & kCountMask);
}

uint32_t PushCounts::add(uint64_t hash, size_t capacity) {
  const uint32_t pushes = count(hash) + 1;
  forget(hash);
  if (entries_.empty()) entries_.resize(kBucketSize);
  while (bucket_of(hash).back() != 0 && entries_.size() < capacity) grow();
  const Bucket bucket = bucket_of(hash);
  std::shift_right(bucket.begin(), bucket.end(), 1);
  bucket[0] = hash << kCountBits | pushes;
  return pushes;
}

void PushCounts::forget(uint64_t hash) {
  const size_t at = position_of(hash);
  if (at == kBucketSize) return;
  const Bucket bucket = bucket_of(hash);
  std::shift_left(bucket.begin() + static_cast<ptrdiff_t>(at), bucket.end(), 1);
  bucket.back() = 0;
}

bool PushCounts::assign(std::span<const uint64_t> entries) {
  const size_t size = entries.size();
  if (size > 0 && (size < kBucketSize || !std::has_single_bit(size))) return false;
  for (size_t i = 0; i < size; ++i) {
    if (entries[i] != 0 && start_of(entries[i] >> kCountBits, size) != i - i % kBucketSize)
      return false;
  }
  entries_.assign(entries.begin(), entries.end());
  return true;
}

// Each bucket is split into two, so all entries fit and keep their order.
void PushCounts::grow() {
  for (const uint64_t entry : std::exchange(entries_, std::vector<uint64_t>(2 * entries_.size()))) {
    if (entry == 0) continue;
    const Bucket bucket = bucket_of(entry >> kCountBits);
    *std::ranges::find(bucket, uint64_t{0}) = entry;
  }
}

}  // namespace hemiola::table
