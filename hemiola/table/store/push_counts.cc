#include "hemiola/table/store/push_counts.h"

#include <algorithm>
#include <utility>

namespace hemiola::table {

size_t PushCounts::position_in(const Bucket& bucket, uint64_t hash) {
  const auto is_of_key = [&](uint64_t entry) {
    return entry != 0 && (entry & ~kCountMask) == hash << kCountBits;
  };
  return static_cast<size_t>(std::ranges::find_if(bucket, is_of_key) - bucket.begin());
}

uint32_t PushCounts::count(uint64_t hash) const {
  if (buckets_.empty()) return 0;
  const Bucket& bucket = buckets_[bucket_of(hash)];
  const size_t at = position_in(bucket, hash);
  return at == kBucketSize ? 0 : static_cast<uint32_t>(bucket[at] & kCountMask);
}

uint32_t PushCounts::add(uint64_t hash, size_t capacity) {
  const uint32_t pushes = count(hash) + 1;
  forget(hash);
  if (buckets_.empty()) buckets_.resize(1);
  while (buckets_[bucket_of(hash)].back() != 0 && buckets_.size() * kBucketSize < capacity) grow();
  Bucket& bucket = buckets_[bucket_of(hash)];
  std::shift_right(bucket.begin(), bucket.end(), 1);
  bucket[0] = hash << kCountBits | pushes;
  return pushes;
}

void PushCounts::forget(uint64_t hash) {
  if (buckets_.empty()) return;
  Bucket& bucket = buckets_[bucket_of(hash)];
  const size_t at = position_in(bucket, hash);
  if (at == kBucketSize) return;
  std::shift_left(bucket.begin() + at, bucket.end(), 1);
  bucket.back() = 0;
}

// Each bucket is split into two, so all entries fit and keep their order.
void PushCounts::grow() {
  for (const Bucket& old : std::exchange(buckets_, std::vector<Bucket>(2 * buckets_.size()))) {
    for (const uint64_t entry : old) {
      if (entry != 0)
        *std::ranges::find(buckets_[bucket_of(entry >> kCountBits)], uint64_t{0}) = entry;
    }
  }
}

}  // namespace hemiola::table
