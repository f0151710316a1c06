// Encodes and decodes message bodies as little-endian values without padding.
//
// A Reader never throws and never reads past its end. After the first read that needs more bytes
// than are left, all reads return zeros and ok() is false, so a decoder reads everything and checks
// finished() once.
#pragma once

#include <bit>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/types.h"

namespace hemiola {

static_assert(std::endian::native == std::endian::little, "the wire format is little-endian");

// A type that is sent as the bytes that it has in memory.
template <class T>
concept Packed = std::is_trivially_copyable_v<T>;

class Writer {
 public:
  explicit Writer(size_t expected = 64) : block_(expected) {}

  template <Packed T>
  Writer& put(const T& value) {
    std::memcpy(skip(sizeof(T)), &value, sizeof(T));
    return *this;
  }

  template <Packed T>
  Writer& put_all(std::span<const T> values) {
    put(static_cast<uint32_t>(values.size()));
    if (!values.empty()) std::memcpy(skip(values.size_bytes()), values.data(), values.size_bytes());
    return *this;
  }

  Writer& put_text(std::string_view text) { return put_all(std::span(text.data(), text.size())); }

  // Room for `size` bytes, which the caller must fill before the next call on this Writer.
  std::byte* skip(size_t size) {
    if (used_ + size > block_.size()) grow(used_ + size);
    std::byte* at = block_.data() + used_;
    used_ += size;
    return at;
  }

  size_t size() const { return used_; }

  void rewind(size_t size) { used_ = size; }

  template <Packed T>
  void patch(size_t offset, const T& value) {
    std::memcpy(block_.data() + offset, &value, sizeof(T));
  }

  Bytes take() && { return std::move(block_).freeze(used_); }

 private:
  void grow(size_t needed) {
    MutableBytes larger(std::max(needed, 2 * block_.size()));
    std::memcpy(larger.data(), block_.data(), used_);
    block_ = std::move(larger);
  }

  MutableBytes block_;
  size_t used_ = 0;
};

class Reader {
 public:
  explicit Reader(std::span<const std::byte> bytes) : bytes_(bytes) {}
  explicit Reader(const Bytes& bytes) : bytes_(bytes.span()) {}

  // A bool must be 0 or 1, so that encoding a decoded message gives the same bytes again.
  template <Packed T>
  T get() {
    if constexpr (std::is_same_v<T, bool>) {
      const auto byte = get<uint8_t>();
      if (byte > 1) fail();
      return byte == 1;
    }
    T value{};
    if (const std::byte* at = skip(sizeof(T))) std::memcpy(&value, at, sizeof(T));
    return value;
  }

  // Reads what put_all wrote. Checks that all the values are there before it allocates.
  template <Packed T>
  std::vector<T> get_all() {
    const size_t count = get<uint32_t>();
    const std::byte* at = skip_all<T>(count);
    std::vector<T> values(at ? count : 0);
    if (!values.empty()) std::memcpy(values.data(), at, count * sizeof(T));
    return values;
  }

  std::string get_text() {
    const auto chars = get_all<char>();
    return std::string(chars.begin(), chars.end());
  }

  // Where the next `size` bytes are, or nullptr if fewer are left.
  const std::byte* skip(size_t size) {
    if (size > left()) {
      fail();
      return nullptr;
    }
    const std::byte* at = bytes_.data() + at_;
    at_ += size;
    return at;
  }

  // The same for `count` values of T. The returned address may not be aligned for T.
  template <class T>
  const std::byte* skip_all(size_t count) {
    return count > left() / sizeof(T) ? skip(left() + 1) : skip(count * sizeof(T));
  }

  // A decoder calls this when it has read an invalid value.
  void fail() {
    ok_ = false;
    at_ = bytes_.size();
  }

  size_t left() const { return bytes_.size() - at_; }
  bool ok() const { return ok_; }
  bool finished() const { return ok_ && left() == 0; }

  // Bounds the memory that a stranger's message can claim (fields.h).
  uint32_t longest_list = UINT32_MAX;

 private:
  std::span<const std::byte> bytes_;
  size_t at_ = 0;
  bool ok_ = true;
};

}  // namespace hemiola
