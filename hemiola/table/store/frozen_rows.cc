#include "hemiola/table/store/frozen_rows.h"

#include <algorithm>
#include <cstring>

namespace hemiola::table {

FrozenRows::FrozenRows(const std::vector<PartitionView>& views) : partitions_(kMaxPartitions) {
  for (const PartitionView& view : views) partitions_[view.number].live = view;
}

const float* FrozenRows::Frozen::key_and_row(uint32_t slot) const {
  return is_kept(slot) ? &kept[(places[slot] - 1) * stride()]
                       : live.row(slot).data() - key_floats();
}

void FrozenRows::keep(Frozen& partition, uint32_t slot) {
  if (slot >= partition.live.rows || partition.is_kept(slot)) return;
  const float* const from = partition.key_and_row(slot);
  partition.kept.insert(partition.kept.end(), from, from + partition.stride());
  partition.places.resize(partition.live.rows);
  partition.places[slot] = static_cast<uint32_t>(partition.kept.size() / partition.stride());
  kept_bytes_ += partition.stride() * sizeof(float);
}

void FrozenRows::keep(std::span<const OwnedRow> rows) {
  const std::lock_guard lock(mutex_);
  for (const OwnedRow& row : rows) {
    if (row.values) keep(partitions_[row.partition], row.slot);
  }
}

void FrozenRows::keep_all(uint32_t partition) {
  const std::lock_guard lock(mutex_);
  Frozen& frozen = partitions_[partition];
  for (uint32_t slot = 0; slot < frozen.live.rows; ++slot) keep(frozen, slot);
}

PartitionView FrozenRows::copy_of(uint32_t partition) const {
  constexpr uint32_t kRowsPerLock = 1024;  // so that the thread that changes rows never waits long
  const Frozen& frozen = partitions_[partition];
  const size_t stride = frozen.stride();
  const auto memory = std::make_shared_for_overwrite<float[]>((frozen.live.rows + 1) * stride);
  for (uint32_t slot = 0; slot < frozen.live.rows;) {
    const std::lock_guard lock(mutex_);
    for (const uint32_t end = std::min(slot + kRowsPerLock, frozen.live.rows); slot < end; ++slot)
      std::memcpy(memory.get() + slot * stride, frozen.key_and_row(slot), stride * sizeof(float));
  }
  PartitionView copy = frozen.live;
  copy.chunks = {memory.get() + frozen.key_floats()};
  copy.layout = {};
  copy.stride = stride;
  copy.memory = memory;
  return copy;
}

}  // namespace hemiola::table
