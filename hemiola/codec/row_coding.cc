#include "hemiola/codec/row_coding.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <string>

#include "hemiola/codec/kernels.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {
namespace {

// The first byte of a quantised row gives its step, which is 2^(byte - kExponentBias) and never
// below the smallest normal float. The byte is 0 for a row of zeros, and kNotFinite for a row with
// an infinity or a NaN.
constexpr int kExponentBias = 127, kNotFinite = 255;

size_t bytes_of_levels(uint32_t n, uint32_t bits) { return (size_t{n} * bits + 7) / 8; }

// Returns the smallest exponent for which 2^exponent * max_level >= largest.
int step_exponent(float largest, int max_level) {
  int exponent = 0;
  const float mantissa = std::frexp(largest / static_cast<float>(max_level), &exponent);
  return mantissa == 0.5f ? exponent - 1 : exponent;
}

// The levels -kMax .. kMax are stored as 0 .. 2 * kMax.
template <uint32_t kBits>
void put_levels(const float* x, uint32_t n, unsigned char* to) {
  constexpr int kMax = (1 << (kBits - 1)) - 1;
  constexpr uint32_t kPerByte = 8 / kBits;
  float largest = 0, sum = 0;
  for (uint32_t i = 0; i < n; ++i) largest = std::max(largest, std::fabs(x[i]));
  for (uint32_t i = 0; i < n; ++i) sum += x[i] * 0.0f;  // NaN if a value is not finite
  if (sum != 0 || largest == 0) {
    std::fill_n(to, 1 + bytes_of_levels(n, kBits), 0);
    if (sum != 0) *to = kNotFinite;
    return;
  }
  const int exponent = std::clamp(step_exponent(largest, kMax), 1 - kExponentBias, kExponentBias);
  *to++ = static_cast<unsigned char>(exponent + kExponentBias);
  const float inverse_step = std::ldexp(1.0f, -exponent);
  const auto put = [&](uint32_t byte, uint32_t levels) {
    uint32_t bits = 0;
    for (uint32_t i = 0; i < levels; ++i) {
      const float value = x[byte * kPerByte + i];
      // Rounds to nearest, with ties away from zero.
      const auto steps = static_cast<int>(std::copysign(0.5f, value) + value * inverse_step);
      bits |= static_cast<uint32_t>(std::clamp(steps, -kMax, kMax) + kMax) << (i * kBits);
    }
    to[byte] = static_cast<unsigned char>(bits);
  };
  const uint32_t whole_bytes = n / kPerByte;
  for (uint32_t byte = 0; byte < whole_bytes; ++byte) put(byte, kPerByte);
  if (n % kPerByte != 0) put(whole_bytes, n % kPerByte);
}

template <uint32_t kBits>
void get_levels(const unsigned char* from, uint32_t n, float* x) {
  constexpr int kMax = (1 << (kBits - 1)) - 1;
  constexpr uint32_t kPerByte = 8 / kBits, kMask = (1u << kBits) - 1;
  const int byte = *from++;
  const float step = byte == kNotFinite ? NAN
                     : byte == 0        ? 0
                                        : std::ldexp(1.0f, byte - kExponentBias);
  for (uint32_t i = 0; i < n; ++i) {
    const uint32_t level = from[i / kPerByte] >> (i % kPerByte * kBits) & kMask;
    x[i] = step * static_cast<float>(static_cast<int>(level) - kMax);
  }
}

const CodecKernels& kernels() {
  static const CodecKernels& chosen = kernels_for<CodecKernels>();
  return chosen;
}

}  // namespace

RowCoding parse_row_coding(std::string_view text) {
  using Kind = RowCoding::Kind;
  if (text == "none") return {};
  if (text == "bf16") return {Kind::bf16, 0};
  for (const uint32_t bits : {2u, 4u, 8u}) {
    if (text == fmt::format("quantise({})", bits)) return {Kind::quantise, bits};
  }
  throw Error(fmt::format(
      "sync.compress = \"{}\" needs an averaging scheme; exact steps and tables take quantise(8) "
      "or quantise(4), and tables also bf16 or quantise(2)",
      text));
}

RowForm::RowForm(uint32_t row_length, uint32_t values, RowCoding coding)
    : row_length_(row_length), values_(values), coding_(coding) {
  if (!lossy()) {
    bytes_ = row_length * sizeof(float);
    return;
  }
  value_bytes_ = coding.bits == 0 ? size_t{2} * values : 1 + bytes_of_levels(values, coding.bits);
  bytes_ = (value_bytes_ + size_t{2} * (row_length - values) + 3) / 4 * 4;
}

void RowForm::encode(const float* row, std::byte* to) const {
  if (!lossy()) {
    std::memcpy(to, row, bytes_);
    return;
  }
  std::fill_n(to + bytes_ - 4, 4, std::byte{0});
  auto* at = reinterpret_cast<unsigned char*>(to);
  if (coding_.bits == 0) kernels().to_bf16(row, values_, at);
  if (coding_.bits == 2) put_levels<2>(row, values_, at);
  if (coding_.bits == 4) put_levels<4>(row, values_, at);
  if (coding_.bits == 8) put_levels<8>(row, values_, at);
  at += value_bytes_;
  for (uint32_t i = values_; i < row_length_; ++i, at += 2) {
    const uint32_t half = std::bit_cast<uint32_t>(row[i]) >> 16 | (row[i] != row[i] ? 0x40 : 0);
    at[0] = static_cast<unsigned char>(half);
    at[1] = static_cast<unsigned char>(half >> 8);
  }
}

void RowForm::decode(const std::byte* from, float* row) const {
  if (!lossy()) {
    std::memcpy(row, from, bytes_);
    return;
  }
  const auto* at = reinterpret_cast<const unsigned char*>(from);
  if (coding_.bits == 0) kernels().from_bf16(at, values_, {row});
  if (coding_.bits == 2) get_levels<2>(at, values_, row);
  if (coding_.bits == 4) get_levels<4>(at, values_, row);
  if (coding_.bits == 8) get_levels<8>(at, values_, row);
  kernels().from_bf16(at + value_bytes_, row_length_ - values_, {row + values_});
}

}  // namespace hemiola
