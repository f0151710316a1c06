#include "hemiola/steps/grid_kernels.h"

namespace hemiola::steps {
namespace {

constexpr size_t kLanes = 8, kRows = kBlockValues / kLanes;

// Lets the compiler unroll the loops of a whole block.
template <class Loops>
[[gnu::always_inline]] inline auto with_count(size_t count, Loops loops) {
  return count == kBlockValues ? loops(kBlockValues) : loops(count);
}

int exponent_of(float value) { return __builtin_bit_cast(int32_t, value) >> 23 & 0xff; }

// Equals rint() below 2^22, and needs no instruction that an older processor lacks.
uint64_t round_small(float value) {
  constexpr float kShift = 0x1.8p23F;
  const uint32_t difference =
      __builtin_bit_cast(uint32_t, value + kShift) - __builtin_bit_cast(uint32_t, kShift);
  return static_cast<uint64_t>(static_cast<int64_t>(static_cast<int32_t>(difference)));
}

uint64_t round_large(float value) {
  if (!(__builtin_fabsf(value) < 0x1p63F)) return 0;  // the sum will not be used
  return static_cast<uint64_t>(static_cast<int64_t>(__builtin_rintf(value)));
}

[[gnu::flatten]] int add_block(uint64_t* __restrict sum, const float* __restrict values,
                               size_t count, float weight, float scale,
                               const float* __restrict dither, bool first) {
  return with_count(count, [&](size_t size) {
    float terms[kBlockValues];
    int largest = 0;
    for (size_t i = 0; i < size; ++i) {
      const float product = values[i] * weight;
      const int exponent = exponent_of(product);
      largest = exponent > largest ? exponent : largest;
      terms[i] = product * scale + dither[i];
    }
    if ((largest - 126) + (exponent_of(scale) - 127) > 21) {
      for (size_t i = 0; i < size; ++i) sum[i] = (first ? 0 : sum[i]) + round_large(terms[i]);
    } else if (first) {
      for (size_t i = 0; i < size; ++i) sum[i] = round_small(terms[i]);
    } else {
      for (size_t i = 0; i < size; ++i) sum[i] += round_small(terms[i]);
    }
    return largest;
  });
}

uint64_t sum_of_block(const uint64_t* values, size_t count) {
  uint64_t sum = 0;
  for (size_t i = 0; i < count; ++i) {
    const uint64_t sign = 0 - (values[i] >> 63);
    sum += (values[i] ^ sign) - sign;
  }
  return sum;
}

void coarsen_block(uint64_t* __restrict values, size_t count, float scale,
                   const float* __restrict dither) {
  constexpr uint64_t kHalfRange = uint64_t{1} << 31;
  uint64_t beyond_int32 = 0;  // only AVX-512 converts vectors of 64-bit integers
  for (size_t i = 0; i < count; ++i) beyond_int32 |= (values[i] + kHalfRange) >> 32;
  if (beyond_int32) {
    for (size_t i = 0; i < count; ++i)
      values[i] =
          round_small(static_cast<float>(static_cast<int64_t>(values[i])) * scale + dither[i]);
  } else {
    for (size_t i = 0; i < count; ++i)
      values[i] =
          round_small(static_cast<float>(static_cast<int32_t>(values[i])) * scale + dither[i]);
  }
}

uint64_t word_at(const void* bytes) {
  uint64_t word;
  __builtin_memcpy(&word, bytes, sizeof word);
  return word;
}

// Both return the end of the unary part of a block.
std::byte* put_unary(const uint64_t* codes, size_t count, size_t low_bits, std::byte* out) {
  uint64_t lengths[kBlockValues];
  for (size_t i = 0; i < kBlockValues; ++i) lengths[i] = (codes[i] >> low_bits) + 1;
  uint8_t bits[8 * kMostUnaryBytes] = {};
  size_t used = 0;
#pragma GCC unroll 8
  for (size_t i = 0; i < count; ++i) bits[(used += lengths[i]) - 1] = 1;
#pragma GCC unroll 24
  for (size_t byte = 0; byte < kMostUnaryBytes; ++byte)
    out[byte] = static_cast<std::byte>(word_at(bits + 8 * byte) * 0x0102040810204080 >> 56);
  return out + (used + 7) / 8;
}

// For each value of a byte: 1 + the place of each of its 1 bits, in one byte each, and their
// number.
constexpr struct OnesOfBytes {
  uint64_t ends[256] = {};
  uint8_t count[256] = {};
  constexpr OnesOfBytes() {
    for (uint64_t byte = 0; byte < 256; ++byte) {
      for (uint64_t bit = 0; bit < 8; ++bit)
        if (byte >> bit & 1) ends[byte] |= (bit + 1) << 8 * count[byte]++;
    }
  }
} kOnes;

const std::byte* take_unary(uint64_t* codes, size_t count, size_t low_bits, const std::byte* in) {
  uint8_t ends[1 + 8 * kMostUnaryBytes] = {};
  size_t found = 0;
#pragma GCC unroll 24
  for (size_t at = 0; at < kMostUnaryBytes; ++at) {
    const auto byte = static_cast<uint8_t>(in[at]);
    const uint64_t eight = kOnes.ends[byte] + 8 * at * 0x0101010101010101;
    __builtin_memcpy(ends + 1 + found, &eight, sizeof eight);
    found += kOnes.count[byte];
  }
  for (size_t i = 0; i < kBlockValues; ++i)
    codes[i] = uint64_t{static_cast<uint8_t>(ends[i + 1] - ends[i] - 1)} << low_bits;
  return found < count ? nullptr : in + (ends[count] + 7) / 8;
}

[[gnu::flatten]] std::byte* pack_block(const uint64_t* values, size_t count, std::byte* out) {
  uint64_t codes[kBlockValues], high = 0, low = 0;  // their whole sum could overflow
  with_count(count, [&](size_t size) {
    for (size_t i = 0; i < size; ++i) {
      codes[i] = values[i] << 1 ^ (0 - (values[i] >> 63));
      high += codes[i] >> 7;
      low += codes[i] & 127;
    }
    for (size_t i = size; i < kBlockValues; ++i) codes[i] = 0;
  });
  if (high == 0 && low == 0) return *out = std::byte{0}, out + 1;
  high += low >> 7;
  const size_t low_bits = high == 0 ? 0 : 64 - static_cast<size_t>(__builtin_clzll(high));
  *out++ = static_cast<std::byte>(1 + low_bits);
  for (size_t bit = 0; bit < low_bits; bit += 8) {
    const size_t width = low_bits - bit < 8 ? low_bits - bit : 8;
    const uint64_t mask = (uint64_t{1} << width) - 1;
    uint64_t words[kLanes] = {};
    for (size_t row = 0; row < kRows; ++row) {
#pragma GCC unroll 1
      for (size_t lane = 0; lane < kLanes; ++lane)
        words[lane] |= (codes[kLanes * row + lane] >> bit & mask) << row * width;
    }
    for (size_t lane = 0; lane < kLanes; ++lane, out += width)
      __builtin_memcpy(out, &words[lane], sizeof(uint64_t));
  }
  return put_unary(codes, count, low_bits, out);
}

// REQUIRES: kMostPackedBytes can be read.
[[gnu::flatten]] const std::byte* add_padded_block(uint64_t* __restrict sum, size_t count,
                                                   const std::byte* in) {
  if (*in == std::byte{0}) return in + 1;
  const size_t low_bits = static_cast<size_t>(*in++) - 1;
  if (low_bits > 63) return nullptr;
  uint64_t codes[kBlockValues];
  const std::byte* const end = take_unary(codes, count, low_bits, in + kLanes * low_bits);
  for (size_t bit = 0; bit < low_bits; bit += 8) {
    const size_t width = low_bits - bit < 8 ? low_bits - bit : 8;
    const uint64_t mask = (uint64_t{1} << width) - 1;
    uint64_t words[kLanes];
    for (size_t lane = 0; lane < kLanes; ++lane, in += width) words[lane] = word_at(in);
    for (size_t row = 0; row < kRows; ++row) {
#pragma GCC unroll 1
      for (size_t lane = 0; lane < kLanes; ++lane)
        codes[kLanes * row + lane] |= (words[lane] >> row * width & mask) << bit;
    }
  }
  with_count(count, [&](size_t size) {
    for (size_t i = 0; i < size; ++i) sum[i] += codes[i] >> 1 ^ (0 - (codes[i] & 1));
  });
  return end;
}

const std::byte* add_packed_block(uint64_t* sum, size_t count, const std::byte* in,
                                  const std::byte* end) {
  const auto size = static_cast<size_t>(end - in);
  if (size >= kMostPackedBytes) return add_padded_block(sum, count, in);
  if (size == 0) return nullptr;
  std::byte padded[kMostPackedBytes] = {};
  __builtin_memcpy(padded, in, size);
  const std::byte* const next = add_padded_block(sum, count, padded);
  return next ? in + (next - padded) : nullptr;  // it ends with a 1 bit, so not in the padding
}

}  // namespace

constinit const GridKernels GridKernels::HEMIOLA_SIMD = {add_block, sum_of_block, coarsen_block,
                                                         pack_block, add_packed_block};

}  // namespace hemiola::steps
