// Checksums of the pages of an array, so that what a disk has damaged is noticed when a page is
// first read: nobody has to read a large file before.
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

  // `sums`: of_page() of each page; the last page may be shorter.
  explicit PageSums(std::vector<uint32_t> sums) : sums_(std::move(sums)), fits_(sums_.size()) {}

  static size_t pages(size_t bytes) { return (bytes + kPage - 1) / kPage; }
  static uint32_t of_page(std::span<const std::byte> bytes, size_t page);

  // Whether the pages that hold bytes begin .. end - 1 are as they were. Compares each page once.
  // Thread-safe.
  bool fit(std::span<const std::byte> bytes, size_t begin, size_t end);

 private:
  const std::vector<uint32_t> sums_;
  std::vector<std::atomic<bool>> fits_;
};

}  // namespace hemiola
