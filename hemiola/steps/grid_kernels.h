// The loops of compressed sums (grid.h). Each handles the `count` values of one block. This header
// must not contain inline functions, because it is compiled once for each instruction set.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hemiola::steps {

inline constexpr size_t kBlockValues = 64;
// A packed block is a Rice code of the values' zigzag codes, so an outlier costs the others little:
// - a byte with 1 + the number of low bits, or only a zero byte if all values are zero;
// - the low bits in groups of at most 8: of the values 0, 8, ..., 56, then 1, 9, ..., 57, and so
// on;
// - the rest of each code as that many 0 bits and a 1 bit.
// Bytes are filled from their lowest bit. There are just enough low bits to leave the sum of the
// codes, shifted by them, below 128.
inline constexpr size_t kMostUnaryBytes = (kBlockValues + 128) / 8;
inline constexpr size_t kMostPackedBytes = 1 + 63 * 8 + kMostUnaryBytes;

// The integers are in two's complement, as in SumKernels. All scales are powers of two.
struct GridKernels {
  static const GridKernels baseline, avx2, avx512;

  // Like SumKernels::add_fixed, but a term is rint((values[i] * weight) * scale + dither[i]).
  int (*add)(uint64_t* sum, const float* values, size_t count, float weight, float scale,
             const float* dither, bool first) = nullptr;
  uint64_t (*sum_of_magnitudes)(const uint64_t* values, size_t count) = nullptr;
  // values[i] becomes rint(float(values[i]) * scale + dither[i]), which must be below 2^22.
  void (*coarsen)(uint64_t* values, size_t count, float scale, const float* dither) = nullptr;

  // Returns the end of what it has written. REQUIRES: room for kMostPackedBytes.
  std::byte* (*pack)(const uint64_t* values, size_t count, std::byte* out) = nullptr;
  // Adds a packed block to `sum`. Returns its end, or null if it is malformed and `sum` is spoilt.
  const std::byte* (*add_packed)(uint64_t* sum, size_t count, const std::byte* in,
                                 const std::byte* end) = nullptr;
};

}  // namespace hemiola::steps
