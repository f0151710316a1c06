// Lets another thread read partitions as they were at one moment, while they go on changing. Each
// row is copied before its first change.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "hemiola/table/store/partition.h"

namespace hemiola::table {

// Thread-safe.
class FrozenRows {
 public:
  // The partitions of one table. Rows may be appended to them at any time.
  explicit FrozenRows(const std::vector<PartitionView>& views);

  // Call the first before rows change, and the second before any row of a partition moves or is
  // freed. Both ignore what was not frozen.
  void keep(std::span<const OwnedRow> rows);
  void keep_all(uint32_t partition);
  uint64_t kept_bytes() const { return kept_bytes_; }

  // The result owns its memory.
  PartitionView copy_of(uint32_t partition) const;

 private:
  struct Frozen {
    PartitionView live;
    std::vector<uint32_t> places;  // by slot: 1 + the row's index in `kept`, or 0; may be empty
    std::vector<float> kept;

    // The key of a sparse row is copied with it.
    size_t key_floats() const { return live.key_step == 0 ? sizeof(Key) / sizeof(float) : 0; }
    size_t stride() const { return key_floats() + live.row_length; }
    bool is_kept(uint32_t slot) const { return !places.empty() && places[slot] > 0; }
    const float* key_and_row(uint32_t slot) const;
  };

  void keep(Frozen& partition, uint32_t slot);

  mutable std::mutex mutex_;
  std::vector<Frozen> partitions_;  // by number
  std::atomic<uint64_t> kept_bytes_ = 0;
};

}  // namespace hemiola::table
