// The bytes that wait to be sent over one connection, in order. Small messages are copied into one
// buffer, and the bodies of large messages are kept by reference.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <memory>
#include <span>
#include <vector>

#include "hemiola/core/memory/bytes.h"

namespace hemiola::net {

class SendQueue {
 public:
  static constexpr size_t kChunkBytes = 64 << 10;  // the size of a buffer for small messages
  // A body of this size or more is not copied, because keeping a reference to it costs less.
  static constexpr size_t kMinZeroCopyBytes = 4 << 10;

  void add(std::span<const std::byte> header, const Bytes& body);

  // Fills `into` for one vectored write, and returns the number of entries.
  size_t parts(std::span<iovec> into) const;
  // Removes the first `bytes` bytes, which were sent.
  void sent(size_t bytes);
  // Copies the unsent bytes, so that the memory of the bodies may change.
  void detach();

  size_t bytes() const { return bytes_; }
  bool empty() const { return bytes_ == 0; }

 private:
  struct Segment {
    Bytes hold;  // keeps the memory alive
    const std::byte* data;
    size_t size;
  };

  // Appends a copy of the bytes, which it keeps in chunk_. REQUIRES: size <= kChunkBytes.
  void gather(std::span<const std::byte> bytes);

  std::vector<Segment> segments_;
  size_t first_ = 0;  // segments before it are sent
  size_t bytes_ = 0;

  // Invariant: no segment refers to its bytes from chunk_used_ on.
  std::shared_ptr<std::byte[]> chunk_;
  size_t chunk_used_ = 0;
};

}  // namespace hemiola::net
