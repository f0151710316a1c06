// Removes the repetitions from a list of keys. In a batch of skewed data most keys repeat, so this
// saves most of the look-ups and of the network traffic.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "hemiola/table/store/recent_lists.h"

namespace hemiola::table {

// It remembers the results for up to four recent lists.
class DistinctKeys {
 public:
  // Processes a list. The other methods then describe this list.
  void find(std::span<const Key> all);

  // Each key once, in the order of its first occurrence.
  std::span<const Key> keys() const { return keys_; }
  // For each element of the list, the position of its key in keys().
  std::span<const uint32_t> inverse_indices() const { return inverse_indices_; }

  // Computes first_positions() and repetitions(), which are valid until the next find().
  void find_repetitions();
  // For each of keys(), the position of its first occurrence in the list.
  std::span<const uint32_t> first_positions() const { return first_positions_; }
  // The positions in the list whose key has occurred before, in ascending order.
  std::span<const uint32_t> repetitions() const { return repetitions_; }

 private:
  struct Result {
    std::vector<Key> keys;  // element 0 is unused, so that 0 can mark a free entry of cells_
    uint32_t count = 0;     // the number of distinct keys
    std::vector<uint32_t> inverse_indices;
  };

  void compute(std::span<const Key> all, Result& result);

  RecentLists<Result> recent_;
  std::span<const Key> keys_;
  std::span<const uint32_t> inverse_indices_;
  std::vector<uint32_t> first_positions_, repetitions_;
  std::vector<uint32_t> cells_;  // a hash table of positions in Result::keys; 0: free
};

}  // namespace hemiola::table
