// Maps keys to partitions. A sparse table hashes its keys. A dense table assigns them round-robin,
// which spreads the low keys, often the most used ones, over all nodes.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

#include "hemiola/core/random.h"
#include "hemiola/core/table_spec.h"

namespace hemiola::table {

// Checkpoints store sparse tables by partition, so changing this constant or hash_of() changes the
// checkpoint format.
inline constexpr uint32_t kPartitionBits = 10;
inline constexpr uint32_t kMaxPartitions = 1U << kPartitionBits;

// mix() is the finaliser of SplitMix64.
constexpr uint64_t hash_of(Key key) { return mix(key.value); }
constexpr uint32_t partition_of_hash(uint64_t hash) {
  return static_cast<uint32_t>(hash >> (64 - kPartitionBits));
}

class Partitioning {
 public:
  explicit Partitioning(const TableSpec& spec)
      : rows_(spec.rows),
        bits_(spec.sparse() ? kPartitionBits
                            : std::min<uint32_t>(kPartitionBits, std::bit_width(spec.rows - 1))) {}

  bool sparse() const { return rows_ == 0; }
  uint32_t count() const { return 1U << bits_; }
  uint32_t partition_of(Key key) const {
    return sparse() ? partition_of_hash(hash_of(key))
                    : static_cast<uint32_t>(key.value) & (count() - 1);
  }

  // The following are for dense tables.
  uint32_t slot_of(Key key) const { return static_cast<uint32_t>(key.value >> bits_); }
  Key key_at(uint32_t partition, uint32_t slot) const {
    return Key{uint64_t{slot} << bits_ | partition};
  }
  uint32_t rows_in(uint32_t partition) const {
    return static_cast<uint32_t>((uint64_t{rows_} + count() - 1 - partition) >> bits_);
  }

 private:
  uint32_t rows_;  // of the whole table; 0 for a sparse table
  uint32_t bits_;  // log2 of the number of partitions
};

}  // namespace hemiola::table
