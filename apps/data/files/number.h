// Parses numbers without locale, allocation or exceptions. Each parse function returns the position
// after the number, or nullptr if there is none or it is out of range; `out` is then undefined.
#pragma once

#include <bit>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace hemiola::number {

static_assert(std::endian::native == std::endian::little, "digits are read eight at a time");

inline bool is_digit(char c) { return static_cast<unsigned char>(c - '0') < 10; }
inline bool is_blank(char c) { return c == ' ' || c == '\t'; }

inline uint64_t load_8(const char* at) {
  uint64_t v;
  std::memcpy(&v, at, 8);
  return v;
}

// The number of leading digits among the eight characters that are packed into `v`.
inline unsigned leading_digits(uint64_t v) {
  constexpr uint64_t kHigh = 0xF0F0F0F0F0F0F0F0;
  constexpr uint64_t kZeros = 0x3030303030303030;
  // A carry out of a byte can only affect bytes after the first non-digit.
  const uint64_t bad = ((v & kHigh) ^ kZeros) | (((v + 0x0606060606060606) & kHigh) ^ kZeros);
  return bad == 0 ? 8 : static_cast<unsigned>(std::countr_zero(bad)) / 8;
}

// REQUIRES: 1 <= n <= 8, and the first `n` characters in `v` are digits.
inline uint32_t value_of(uint64_t v, unsigned n) {
  // Combines the digits into pairs, and then weights the four pairs by 10^6, 10^4, 100 and 1.
  v = (v & 0x0F0F0F0F0F0F0F0F) << (64 - 8 * n);
  v = v * 10 + (v >> 8);
  const uint64_t low = (v & 0x000000FF000000FF) * 0x000F424000000064;
  const uint64_t high = ((v >> 16) & 0x000000FF000000FF) * 0x0000271000000001;
  return static_cast<uint32_t>((low + high) >> 32);
}

// Appends the digits to the decimal number in `out`.
inline const char* parse_digits(const char* at, const char* end, uint64_t& out) {
  while (at != end && is_digit(*at)) {
    const auto digit = static_cast<uint64_t>(*at - '0');
    if (out > (UINT64_MAX - digit) / 10) return nullptr;
    out = out * 10 + digit;
    ++at;
  }
  return at;
}

inline const char* parse_uint(const char* at, const char* end, uint64_t& out) {
  if (end - at >= 8) {
    const uint64_t v = load_8(at);
    const unsigned n = leading_digits(v);
    if (n == 0) return nullptr;
    out = value_of(v, n);
    return n < 8 ? at + n : parse_digits(at + 8, end, out);
  }
  out = 0;
  const char* behind = parse_digits(at, end, out);
  return behind == at ? nullptr : behind;
}

// The general case: accepts what std::from_chars does, and also a leading +.
const char* parse_float_slowly(const char* at, const char* end, float& out);

// Parses a finite decimal number, which is rounded to double and then to float.
inline const char* parse_float(const char* at, const char* end, float& out) {
  constexpr uint64_t kPower[] = {1, 10, 100, 1000, 10'000, 100'000, 1'000'000, 10'000'000};
  constexpr uint64_t kEight = 100'000'000;
  // The code below reads fewer than 28 bytes, and does not check for the end of the text.
  if (end - at < 28) return parse_float_slowly(at, end, out);
  const char* p = at;
  const bool minus = *p == '-';
  p += minus || *p == '+';
  uint64_t v = load_8(p);
  unsigned n = leading_digits(v);
  if (n == 0 || n == 8) return parse_float_slowly(at, end, out);
  uint64_t digits = value_of(v, n);
  double scale = 1;
  p += n;
  if (*p == '.') {
    v = load_8(++p);
    n = leading_digits(v);
    p += n;
    if (n == 8) {
      digits = digits * kEight + value_of(v, 8);
      scale = static_cast<double>(kEight);
      v = load_8(p);
      n = leading_digits(v);
      p += n;
      if (n == 8) return parse_float_slowly(at, end, out);
    }
    if (n > 0) {
      if (__builtin_mul_overflow(digits, kPower[n], &digits) || digits >> 53) {
        return parse_float_slowly(at, end, out);
      }
      digits += value_of(v, n);
      scale *= static_cast<double>(kPower[n]);
    }
  }
  if (*p == 'e' || *p == 'E') return parse_float_slowly(at, end, out);
  // `digits` and `scale` are exact as doubles, so the quotient is rounded once.
  if (digits >> 53) return parse_float_slowly(at, end, out);
  const double value = static_cast<double>(digits) / scale;
  out = static_cast<float>(minus ? -value : value);
  return p;
}

// Returns whether the whole text is a number that parse_float() accepts, and stores it in `out`.
inline bool is_float(std::string_view text, float& out) {
  constexpr size_t kExact = 15;  // numbers with this many digits are exact as doubles
  const char *at = text.data(), *end = at + text.size();
  if (text.empty()) return false;
  // A fast path for short fields, where parse_float() cannot read eight bytes at a time.
  const char* p = at + (*at == '-');
  if (p != end && is_digit(*p) && end - p <= static_cast<ptrdiff_t>(kExact)) {
    uint64_t digits = 0;
    double scale = 1;
    for (; p != end && is_digit(*p); ++p) digits = digits * 10 + static_cast<uint64_t>(*p - '0');
    if (p != end && *p == '.') {
      for (++p; p != end && is_digit(*p); ++p, scale *= 10) {
        digits = digits * 10 + static_cast<uint64_t>(*p - '0');
      }
    }
    const double value = static_cast<double>(digits) / scale;
    out = static_cast<float>(*at == '-' ? -value : value);
    if (p == end) return true;
  }
  return parse_float(at, end, out) == end;
}

}  // namespace hemiola::number
