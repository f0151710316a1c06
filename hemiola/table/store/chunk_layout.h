// How the slots of a partition are spread over chunks of memory.
//
// A sparse table has 1,024 partitions, so large chunks would waste megabytes on a small table. With
// small chunks, the lists of chunks of a large table would not fit into the processor's cache. The
// chunks therefore double in size up to a limit:
//
//   rows in each chunk, for first_bits = 2 and last_bits = 5:   4  4  8  16  32  32  32 ...
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace hemiola::table {

// The default is a single chunk for all rows.
struct ChunkLayout {
  uint32_t first_bits = 31;  // the first chunk has 2^first_bits rows
  uint32_t last_bits = 31;   // the largest chunks have 2^last_bits rows

  struct Position {
    uint32_t chunk = 0;
    uint32_t row = 0;  // within the chunk
  };
  Position position_of(uint32_t slot) const {
    const auto highest_bit = static_cast<uint32_t>(std::bit_width(slot | 1)) - 1;
    const uint32_t bits = std::clamp(highest_bit, first_bits, last_bits);
    return {(slot >> bits) + bits - first_bits, slot & ((1U << bits) - 1)};
  }
  // The chunk has 2^bits_of(chunk) rows.
  uint32_t bits_of(size_t chunk) const {
    return static_cast<uint32_t>(
        std::min<size_t>(first_bits + std::max<size_t>(chunk, 1) - 1, last_bits));
  }
};

}  // namespace hemiola::table
