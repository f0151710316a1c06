#include "hemiola/net/send_queue.h"

#include <algorithm>
#include <cstring>

#include "hemiola/unstable/core/check.h"

namespace hemiola::net {

void SendQueue::add(std::span<const std::byte> header, const Bytes& body) {
  gather(header);
  if (body.empty()) return;
  if (body.size() < kMinZeroCopyBytes) {
    gather(body.span());
  } else {
    segments_.push_back({body, body.data(), body.size()});
    bytes_ += body.size();
  }
}

void SendQueue::gather(std::span<const std::byte> bytes) {
  HEMIOLA_CHECK(bytes.size() <= kChunkBytes);
  if (!chunk_ || chunk_used_ + bytes.size() > kChunkBytes) {
    chunk_ = std::make_shared_for_overwrite<std::byte[]>(kChunkBytes);
    chunk_used_ = 0;
  }
  std::byte* at = chunk_.get() + chunk_used_;
  std::memcpy(at, bytes.data(), bytes.size());
  chunk_used_ += bytes.size();
  bytes_ += bytes.size();
  if (first_ < segments_.size() && segments_.back().data + segments_.back().size == at) {
    segments_.back().size += bytes.size();
  } else {
    segments_.push_back({Bytes(chunk_, 0, kChunkBytes), at, bytes.size()});
  }
}

size_t SendQueue::parts(std::span<iovec> into) const {
  const size_t count = std::min(into.size(), segments_.size() - first_);
  for (size_t i = 0; i < count; ++i) {
    const Segment& segment = segments_[first_ + i];
    into[i] = {const_cast<std::byte*>(segment.data), segment.size};
  }
  return count;
}

void SendQueue::sent(size_t bytes) {
  HEMIOLA_CHECK(bytes <= bytes_);
  bytes_ -= bytes;
  while (bytes > 0) {
    Segment& segment = segments_[first_];
    const size_t part = std::min(bytes, segment.size);
    segment.data += part;
    segment.size -= part;
    bytes -= part;
    if (segment.size == 0) {
      segment.hold = Bytes();
      ++first_;
    }
  }
  if (bytes_ == 0) {
    segments_.clear();
    first_ = 0;
    chunk_used_ = 0;
  } else if (first_ > 1024 && first_ * 2 > segments_.size()) {
    segments_.erase(segments_.begin(), segments_.begin() + static_cast<ptrdiff_t>(first_));
    first_ = 0;
  }
}

void SendQueue::detach() {
  for (Segment& segment : std::span(segments_).subspan(first_)) {
    segment.hold = Bytes::copy_of(std::span(segment.data, segment.size));
    segment.data = segment.hold.data();
  }
}

}  // namespace hemiola::net
