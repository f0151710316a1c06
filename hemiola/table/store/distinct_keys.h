// Removes the repetitions from a list of keys. In a batch of skewed data most keys repeat, so this
// saves most of the look-ups and most of the traffic.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola::table {

// Reuses its memory from one list to the next.
class DistinctKeys {
 public:
  void find(std::span<const Key> all);

  // Each key once, in the order of its first occurrence.
  std::span<const Key> keys() const { return std::span(keys_).subspan(1, count_); }
  // For each element of the list, the position of its key in keys().
  std::span<const uint32_t> places() const { return places_; }

 private:
  std::vector<Key> keys_ = std::vector<Key>(1);  // from position 1
  size_t count_ = 0;
  std::vector<uint32_t> places_;
  std::vector<uint32_t> cells_;  // a hash table of positions in keys_; 0: free
};

}  // namespace hemiola::table
