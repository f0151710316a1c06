// The bytes that wait to be sent over one connection, in order. Small messages are copied into one
// buffer, and large bodies are kept by reference.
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
  static constexpr size_t kChunkBytes = 64 << 10;
  // A body of this size or more is not copied: a reference then costs less.
  static constexpr size_t kShareFrom = 4 << 10;

  void add(std::span<const std::byte> header, const Bytes& body);

  // Describes the first parts of the queue in `into`, for one vectored write. Returns their number.
  size_t parts(std::span<iovec> into) const;
  // Removes the first `bytes` bytes, which were sent.
  void sent(size_t bytes);

  size_t bytes() const { return bytes_; }
  bool empty() const { return bytes_ == 0; }

 private:
  struct Segment {
    Bytes hold;  // keeps the memory alive
    const std::byte* data;
    size_t size;
  };

  // Copies into chunk_, the buffer for small messages. REQUIRES: size <= kChunkBytes.
  void gather(std::span<const std::byte> bytes);

  std::vector<Segment> segments_;
  size_t first_ = 0;  // segments before it are sent
  size_t bytes_ = 0;

  // Invariant: no segment refers to the chunk's bytes from chunk_used_ on.
  std::shared_ptr<std::byte[]> chunk_;
  size_t chunk_used_ = 0;
};

}  // namespace hemiola::net
