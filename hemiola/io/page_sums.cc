#include "hemiola/unstable/io/page_sums.h"

#include <algorithm>

#include "hemiola/unstable/core/hash.h"

namespace hemiola {

uint32_t PageSums::of_page(std::span<const std::byte> bytes, size_t page) {
  const size_t begin = page * kPage;
  return static_cast<uint32_t>(
      hash_bytes(bytes.subspan(begin, std::min(kPage, bytes.size() - begin))));
}

bool PageSums::verify(std::span<const std::byte> bytes, size_t begin, size_t end) {
  for (size_t page = begin / kPage; page < pages(end); ++page) {
    if (fits_[page].load(std::memory_order_relaxed)) continue;
    if (of_page(bytes, page) != sums_[page]) return false;
    fits_[page].store(true, std::memory_order_relaxed);
  }
  return true;
}

}  // namespace hemiola
