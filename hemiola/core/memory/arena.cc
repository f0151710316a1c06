#include "hemiola/unstable/core/memory/arena.h"

#include <sys/auxv.h>
#include <sys/mman.h>

#include <cstdlib>
#include <cstring>
#include <new>

namespace hemiola {
namespace {

// Below this size, a separate mapping costs more than it saves.
constexpr size_t kMinMappedArenaBytes = size_t{1} << 20;
constexpr size_t kHugePage = size_t{2} << 20;

size_t round_up_to_cache_line(size_t bytes) { return (bytes + 63) / 64 * 64; }

}  // namespace

ArenaBytes::ArenaBytes(size_t bytes, bool sparse) : bytes_(bytes) {
  if (bytes == 0) return;
  if (bytes < kMinMappedArenaBytes) {
    data_ = std::aligned_alloc(64, round_up_to_cache_line(bytes));
    if (data_ == nullptr) throw std::bad_alloc();
    std::memset(data_, 0, bytes);
    return;
  }
  data_ = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
               -1, 0);
  if (data_ == MAP_FAILED) {
    data_ = nullptr;
    throw std::bad_alloc();
  }
  if (sparse) {
    madvise(data_, bytes, MADV_NOHUGEPAGE);
  } else if (bytes >= 8 * kHugePage) {
    madvise(data_, bytes, MADV_HUGEPAGE);
  }
}

void ArenaBytes::release(size_t from, size_t bytes) const {
  // Some kernels have pages of 16 or 64 KiB, and madvise() rounds a length up to whole pages.
  const size_t page = getauxval(AT_PAGESZ);
  const size_t begin = (from + page - 1) / page * page, end = (from + bytes) / page * page;
  if (bytes_ < kMinMappedArenaBytes || begin >= end) return;
  madvise(static_cast<std::byte*>(data_) + begin, end - begin, MADV_DONTNEED);
}

ArenaBytes::~ArenaBytes() {
  if (data_ == nullptr) return;
  if (bytes_ < kMinMappedArenaBytes) {
    std::free(data_);
  } else {
    munmap(data_, bytes_);
  }
}

}  // namespace hemiola
