#include "hemiola/steps/grid_kernels.h"

namespace hemiola::steps {
namespace {

constexpr size_t kWords = 8;  // that hold one byte of each value, or eight planes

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

// Exchanges bit b of each byte of word k with bit k of that byte of word b.
void transpose(uint64_t* words) {
  const auto exchange = [words](size_t distance, uint64_t mask) {
#pragma GCC unroll 8
    for (size_t k = 0; k < kWords; ++k) {
      if (k & distance) continue;
      const uint64_t differing = (words[k] >> distance ^ words[k + distance]) & mask;
      words[k] ^= differing << distance;
      words[k + distance] ^= differing;
    }
  };
  exchange(4, 0x0f0f0f0f0f0f0f0f);
  exchange(2, 0x3333333333333333);
  exchange(1, 0x5555555555555555);
}

// Both return the end of the unary part of a block.
std::byte* put_unary(const uint8_t* numbers, size_t count, std::byte* out) {
  uint8_t bits[8 * kMostUnaryBytes] = {};
  size_t used = 0;
  for (size_t i = 0; i < count; ++i) bits[(used += numbers[i] + 1) - 1] = 1;
  for (size_t byte = 0; byte < kMostUnaryBytes; ++byte) {
    uint64_t eight;
    __builtin_memcpy(&eight, bits + 8 * byte, 8);
    out[byte] = static_cast<std::byte>(eight * 0x0102040810204080 >> 56);
  }
  return out + (used + 7) / 8;
}

const std::byte* take_unary(uint8_t* numbers, size_t count, const std::byte* in,
                            const std::byte* end) {
  uint64_t words[kMostUnaryBytes / 8] = {};
  if (static_cast<size_t>(end - in) >= sizeof words) {
    __builtin_memcpy(words, in, sizeof words);
  } else {
    __builtin_memcpy(words, in, static_cast<size_t>(end - in));
  }
  size_t taken = 0, used = 0;
  for (size_t word = 0; word < kMostUnaryBytes / 8; ++word) {
    for (uint64_t ones = words[word]; ones != 0; ones &= ones - 1) {
      const size_t place = 64 * word + static_cast<size_t>(__builtin_ctzll(ones));
      numbers[taken] = static_cast<uint8_t>(place - used);
      used = place + 1;
      if (++taken == count) return in + (used + 7) / 8;
    }
  }
  return nullptr;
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
  const size_t planes = high == 0 ? 0 : 64 - static_cast<size_t>(__builtin_clzll(high));
  *out++ = static_cast<std::byte>(1 + planes);
  for (size_t bit = 0; bit < planes; bit += 8) {
    uint8_t bytes[kBlockValues];
    for (size_t i = 0; i < kBlockValues; ++i) bytes[i] = static_cast<uint8_t>(codes[i] >> bit);
    uint64_t words[kWords];
    __builtin_memcpy(words, bytes, sizeof words);
    transpose(words);
    __builtin_memcpy(out + 8 * bit, words, sizeof words);
  }
  uint8_t rests[kBlockValues];
  for (size_t i = 0; i < kBlockValues; ++i) rests[i] = static_cast<uint8_t>(codes[i] >> planes);
  return put_unary(rests, count, out + 8 * planes);
}

[[gnu::flatten]] const std::byte* add_packed_block(uint64_t* __restrict sum, size_t count,
                                                   const std::byte* in, const std::byte* end) {
  if (in == end) return nullptr;
  if (*in == std::byte{0}) return in + 1;
  const size_t planes = static_cast<size_t>(*in++) - 1;
  if (planes > 63 || 8 * planes >= static_cast<size_t>(end - in)) return nullptr;
  uint8_t rests[kBlockValues] = {};
  const std::byte* const next = take_unary(rests, count, in + 8 * planes, end);
  if (!next) return nullptr;
  uint64_t codes[kBlockValues];
  for (size_t i = 0; i < kBlockValues; ++i) codes[i] = uint64_t{rests[i]} << planes;
  for (size_t bit = 0; bit < planes; bit += 8) {
    uint64_t words[kWords] = {};
    for (size_t k = 0; k < kWords; ++k) {
      if (bit + k < planes) __builtin_memcpy(&words[k], in + 8 * (bit + k), 8);
    }
    transpose(words);
    uint8_t bytes[kBlockValues];
    __builtin_memcpy(bytes, words, sizeof bytes);
    for (size_t i = 0; i < kBlockValues; ++i) codes[i] |= uint64_t{bytes[i]} << bit;
  }
  with_count(count, [&](size_t size) {
    for (size_t i = 0; i < size; ++i) sum[i] += codes[i] >> 1 ^ (0 - (codes[i] & 1));
  });
  return next;
}

}  // namespace

constinit const GridKernels GridKernels::HEMIOLA_SIMD = {add_block, sum_of_block, coarsen_block,
                                                         pack_block, add_packed_block};

}  // namespace hemiola::steps
