// A hash table from keys to 32-bit numbers. Nearly every look-up misses the processor's cache, and
// the standard containers cannot overlap these misses. This one uses linear probing in one array,
// so a loop can prefetch() the keys that it will need soon.
#pragma once

#include <cstdint>
#include <cstring>
#include <span>
#include <vector>

#include "hemiola/table/store/partitioning.h"

namespace hemiola::table {

class KeyIndex {
 public:
  static constexpr uint32_t kAbsent = UINT32_MAX;

  size_t size() const { return size_; }

  [[gnu::always_inline]] void prefetch(Key key) const { __builtin_prefetch(&cells_[home_of(key)]); }
  uint32_t find(Key key) const { return cells_[position_of(key)].value; }  // or kAbsent

  // The value of a key, which gets `initial` if it is new. The reference is valid until the next
  // find_or_insert(), erase() or clear(). REQUIRES: no value is ever kAbsent.
  uint32_t& find_or_insert(Key key, uint32_t initial);
  void reserve(size_t keys);
  // Does nothing if the key is absent.
  void erase(Key key);
  // Frees memory if most cells are empty.
  void shrink();
  void clear() {
    cells_.assign(cells_.size(), {});
    size_ = 0;
  }

  template <class Visit>
  void for_each(Visit&& visit) const {
    for (const Cell& cell : cells_) {
      if (cell.value != kAbsent) visit(cell.key, cell.value);
    }
  }

 private:
  struct Cell {
    Key key;
    uint32_t value = kAbsent;
  };

  // The cell at which the search for the key begins.
  size_t home_of(Key key) const { return hash_of(key) & (cells_.size() - 1); }
  size_t after(size_t position) const { return (position + 1) & (cells_.size() - 1); }
  // The cell of the key, or the free cell that it would get.
  size_t position_of(Key key) const {
    size_t at = home_of(key);
    while (cells_[at].value != kAbsent && cells_[at].key != key) at = after(at);
    return at;
  }
  void rehash(size_t cells);

  std::vector<Cell> cells_ = std::vector<Cell>(8);
  size_t size_ = 0;
};

inline bool same_keys(std::span<const Key> a, std::span<const Key> b) {
  return a.size() == b.size() &&
         (a.empty() || std::memcmp(a.data(), b.data(), a.size_bytes()) == 0);
}

// A loop over keys or rows prefetches the element that is this many iterations ahead.
inline constexpr size_t kPrefetchDistance = 12;

[[gnu::always_inline]] inline void prefetch_row(const float* row, size_t floats) {
  if (row == nullptr) return;
  const size_t length = std::min<size_t>(floats, 128);
  // A cache line of 64 bytes holds 16 floats.
  for (size_t column = 0; column < length; column += 16) __builtin_prefetch(row + column);
  __builtin_prefetch(row + length - 1);
}

}  // namespace hemiola::table
