// Buffers that move through the system without being copied.
//
// A Bytes is immutable and may share its memory with other Bytes; a slice keeps all of that memory
// alive. To make one, fill a MutableBytes and freeze it.
// Thread safety: a Bytes may be read from any thread; a MutableBytes has one owner.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

namespace hemiola {

class Bytes {
 public:
  Bytes() = default;
  Bytes(std::shared_ptr<const std::byte[]> block, size_t offset, size_t size)
      : block_(std::move(block)), data_(block_.get() + offset), size_(size) {}

  static Bytes copy_of(std::span<const std::byte> from);
  static Bytes copy_of(std::string_view text) { return copy_of(std::as_bytes(std::span(text))); }
  // The result does not keep the memory alive, unless it has an `owner`.
  static Bytes borrow(std::span<const std::byte> from, std::shared_ptr<const void> owner = {}) {
    return {{std::move(owner), from.data()}, 0, from.size()};
  }

  bool is_borrowed() const { return size_ > 0 && block_.use_count() == 0; }
  const std::byte* data() const { return data_; }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  std::span<const std::byte> span() const { return {data_, size_}; }

  // REQUIRES: offset + size <= this->size().
  Bytes slice(size_t offset, size_t size) const {
    Bytes part = *this;
    part.data_ += offset;
    part.size_ = size;
    return part;
  }

 private:
  std::shared_ptr<const std::byte[]> block_;
  const std::byte* data_ = nullptr;
  size_t size_ = 0;
};

class MutableBytes {
 public:
  // The content is uninitialised.
  explicit MutableBytes(size_t size);

  std::byte* data() { return block_.get(); }
  size_t size() const { return size_; }
  std::span<std::byte> span() { return {block_.get(), size_}; }

  Bytes freeze(size_t used) && { return Bytes(std::move(block_), 0, used); }
  Bytes freeze() && { return Bytes(std::move(block_), 0, size_); }

 private:
  std::shared_ptr<std::byte[]> block_;
  size_t size_;
};

inline Bytes Bytes::copy_of(std::span<const std::byte> from) {
  MutableBytes block(from.size());
  if (!from.empty()) std::memcpy(block.data(), from.data(), from.size());
  return std::move(block).freeze();
}

inline std::string as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}
inline std::string as_text(const Bytes& bytes) { return as_text(bytes.span()); }

}  // namespace hemiola
