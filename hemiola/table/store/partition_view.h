// A view of the rows that a partition had at some moment, for writing them to a file.
#pragma once

#include <cstring>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/table/store/chunk_layout.h"

namespace hemiola {

// It is valid until the membership changes or rows expire. The values are constant while no worker
// trains.
struct PartitionView {
  uint32_t number = 0;
  uint32_t rows = 0;
  uint32_t row_length = 0;  // in floats

  std::vector<float*> chunks;  // the start of the first row in each contiguous chunk of memory
  table::ChunkLayout layout;
  size_t stride = 0;  // floats from one row of a chunk to the next
  // Row i has the key first_key + i * key_step or, if key_step is 0, the 8 bytes before the row.
  uint64_t first_key = 0;
  uint64_t key_step = 0;
  // Keeps the rows allocated if the partition can move to another node while the view exists.
  std::shared_ptr<const void> memory;
  // If set, the rows may change at any time, and must be read from the copy that this returns.
  std::function<PartitionView()> frozen_copy = {};
  std::vector<uint64_t> push_counts = {};  // PushCounts::entries(), if they are to be saved

  std::span<float> row(uint32_t i) const {
    const auto at = layout.position_of(i);
    return {chunks[at.chunk] + at.row * stride, row_length};
  }
  Key key(uint32_t i) const {
    if (key_step != 0) return Key{first_key + i * key_step};
    uint64_t key = 0;
    std::memcpy(&key, row(i).data() - sizeof key / sizeof(float), sizeof key);
    return Key{key};
  }
};

}  // namespace hemiola
