#include "hemiola/io/page_sums.h"

#include <algorithm>
#include <cstring>

#include "hemiola/core/random.h"

namespace hemiola {

uint64_t digest_of_bytes(std::span<const std::byte> bytes) {
  const std::byte* at = bytes.data();
  size_t size = bytes.size();
  uint64_t lanes[4] = {size, 1, 2, 3};
  for (; size >= 32; size -= 32, at += 32) {
    uint64_t words[4];
    std::memcpy(words, at, 32);
    for (int i = 0; i < 4; ++i) lanes[i] = mix(lanes[i] ^ words[i]);
  }
  uint64_t rest[4] = {};
  if (size > 0) std::memcpy(rest, at, size);
  uint64_t digest = 0;
  for (int i = 0; i < 4; ++i) digest = mix(digest, lanes[i] ^ rest[i]);
  return digest;
}

uint32_t PageSums::of_page(std::span<const std::byte> bytes, size_t page) {
  const size_t begin = page * kPage;
  return static_cast<uint32_t>(
      digest_of_bytes(bytes.subspan(begin, std::min(kPage, bytes.size() - begin))));
}

bool PageSums::fit(std::span<const std::byte> bytes, size_t begin, size_t end) {
  for (size_t page = begin / kPage; page < pages(end); ++page) {
    if (fits_[page].load(std::memory_order_relaxed)) continue;
    if (of_page(bytes, page) != sums_[page]) return false;
    fits_[page].store(true, std::memory_order_relaxed);
  }
  return true;
}

}  // namespace hemiola
