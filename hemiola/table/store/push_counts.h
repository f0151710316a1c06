// Counts the pushes to one partition's keys that have no row yet (GrowthLimits::admit_after).
//
// The counts must take bounded memory. A sketch such as count-min would fill up in an endless
// stream of keys, and then admit every key. This is a set-associative LRU cache instead, so a count
// can be too low, but never too high.
#pragma once

#include <cstdint>
#include <span>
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

  // The whole state. assign() returns false, and changes nothing, unless entries() could return
  // this.
  std::span<const uint64_t> entries() const { return entries_; }
  bool assign(std::span<const uint64_t> entries);

  size_t bytes() const { return entries_.size() * sizeof(uint64_t); }

 private:
  // An entry is (hash << 8) | count, or 0 if it is free. The bits of the hash that are shifted out
  // are equal within a partition, so different keys have different entries.
  static constexpr uint32_t kCountBits = 8;
  static constexpr uint64_t kCountMask = (1U << kCountBits) - 1;
  static_assert(kCountBits <= kPartitionBits);
  static constexpr size_t kBucketSize = 8;
  // The most recent entry is first, and free ones are last.
  using Bucket = std::span<uint64_t, kBucketSize>;

  // Of the key's bucket, among `entries` entries.
  static size_t start_of(uint64_t hash, size_t entries) {
    return (hash & (entries / kBucketSize - 1)) * kBucketSize;
  }
  Bucket bucket_of(uint64_t hash) {
    return Bucket(&entries_[start_of(hash, entries_.size())], kBucketSize);
  }
  // Returns kBucketSize if the key has no entry in its bucket.
  size_t position_of(uint64_t hash) const;
  void grow();

  std::vector<uint64_t> entries_;  // of no bucket, or of a power of two of them
};

}  // namespace hemiola::table
