// Counts the pushes to one partition's keys that have no row yet (GrowthLimits::admit_after).
//
// The counts must take bounded memory. A sketch such as count-min would fill up in an endless
// stream of keys, and then admit every key. This is a set-associative LRU cache instead, so a count
// can be too low, but never too high.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "hemiola/table/store/partitioning.h"

namespace hemiola::table {

// Keys are given by their hash_of(). The caller must not let a count exceed 255.
class PushCounts {
 public:
  uint32_t count(uint64_t hash) const;
  // Counts a push, and returns the new count. The memory doubles as needed, until it has room for
  // at least `capacity` keys.
  uint32_t add(uint64_t hash, size_t capacity);
  void forget(uint64_t hash);

  size_t bytes() const { return buckets_.size() * sizeof(Bucket); }

 private:
  // An entry is (hash << 8) | count, or 0 if it is free. The bits of the hash that are shifted out
  // are equal within a partition, so different keys have different entries.
  static constexpr uint32_t kCountBits = 8;
  static constexpr uint64_t kCountMask = (1U << kCountBits) - 1;
  static_assert(kCountBits <= kPartitionBits);
  static constexpr size_t kBucketSize = 8;
  // The most recent entry is first, and free ones are last.
  using Bucket = std::array<uint64_t, kBucketSize>;

  size_t bucket_of(uint64_t hash) const { return hash & (buckets_.size() - 1); }
  // Returns kBucketSize if the key has no entry.
  static size_t position_in(const Bucket& bucket, uint64_t hash);
  void grow();

  std::vector<Bucket> buckets_;  // their number is 0 or a power of two
};

}  // namespace hemiola::table
