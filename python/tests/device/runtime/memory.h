// The memory that the fake CUDA runtime knows. All of it is really host memory.
#pragma once

#include <cstddef>
#include <cstdio>
#include <iterator>
#include <map>

namespace fake_cuda {

struct Range {
  Range(const void* address, size_t bytes)
      : start(static_cast<char*>(const_cast<void*>(address))), size(bytes) {}

  char* end() const { return start + size; }
  bool overlaps(Range other) const { return start < other.end() && other.start < end(); }

  char* start;
  size_t size;
};

// Whether the process may read all of the range, and also write it if `needs_writing`.
inline bool is_accessible(Range range, bool needs_writing) {
  std::FILE* const maps = std::fopen("/proc/self/maps", "r");
  void* covered = range.start;
  void *first = nullptr, *end = nullptr;
  char read = 0, write = 0;
  while (std::fscanf(maps, "%p-%p %c%c%*[^\n]", &first, &end, &read, &write) == 4) {
    const bool is_allowed = read == 'r' && (write == 'w' || !needs_writing);
    if (is_allowed && first <= covered && covered < end) covered = end;
  }
  std::fclose(maps);
  return covered >= range.end();
}

enum class Kind { kDevice, kManaged, kPinned, kRegistered };

struct Allocation {
  Range range;
  Kind kind;
  int gpu;  // the physical number
  bool is_read_only;
};

// Allocations do not overlap. An address outside of them is pageable host memory.
class Allocations {
 public:
  void add(Allocation allocation) { by_start_.emplace(allocation.range.start, allocation); }
  void remove(const void* start) { by_start_.erase(start); }

  const Allocation* overlapping(Range range) const {
    const auto after = by_start_.lower_bound(range.end());
    if (after == by_start_.begin()) return nullptr;
    const Allocation& last = std::prev(after)->second;
    return last.range.overlaps(range) ? &last : nullptr;
  }

  const Allocation* containing(const void* address) const { return overlapping({address, 1}); }

 private:
  std::map<const void*, Allocation> by_start_;
};

}  // namespace fake_cuda
