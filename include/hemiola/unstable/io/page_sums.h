// One checksum for each page of a large file, so that a page can be verified when it is first used.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace hemiola {

class PageSums {
 public:
  static constexpr size_t kPage = 4096;

  // `sums` holds of_page() for each page. The last page may be shorter than kPage.
  explicit PageSums(std::vector<uint32_t> sums) : sums_(std::move(sums)), fits_(sums_.size()) {}

  static size_t pages(size_t bytes) { return (bytes + kPage - 1) / kPage; }
  // The checksum of page number `page` of `bytes`.
  static uint32_t of_page(std::span<const std::byte> bytes, size_t page);

  // Whether the pages that contain the range [begin, end) of `bytes`, the whole content, match
  // their checksums. An intact page is verified only once. Thread-safe.
  bool verify(std::span<const std::byte> bytes, size_t begin, size_t end);

 private:
  const std::vector<uint32_t> sums_;
  std::vector<std::atomic<bool>> fits_;  // by page: its checksum was found to match
};

}  // namespace hemiola
