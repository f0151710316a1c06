// Finds the rows that this node uses so often that it should always have a copy. A use is a cache
// miss or an intent. Under "nups" an intent counts only while another node has the row too.
//
// Counting every key would take memory in proportion to the table, so this uses the frequent items
// algorithm of Misra and Gries. The counts are halved whenever the hot rows are chosen anew.
#pragma once

#include <span>
#include <vector>

#include "hemiola/table/options/placement.h"
#include "hemiola/table/store/key_index.h"

namespace hemiola::table {

class HotRows {
 public:
  // Chooses the `wanted` most used rows or, with Placement::kByThreshold, up to 16,384 that reach
  // kHotThreshold. There are never more than `limit`.
  HotRows(uint32_t wanted, size_t limit);
  void set_limit(size_t limit);

  void count(std::span<const Key> keys);
  // Notes uses that make no row hot. They still bring the next choice nearer.
  void skip(size_t uses) { counted_ += uses; }
  void tick() { ++clocks_; }
  bool is_hot(Key key) const { return hot_.find(key) != KeyIndex::kAbsent; }

  struct Change {
    std::vector<Key> hot;
    std::vector<Key> cold;
  };
  // Chooses the hot rows anew if `window_` uses have been counted since the last time. Otherwise
  // the result is empty. `window_` doubles with each choice, up to a limit.
  Change reselect();

 private:
  // In uses per step. The gap keeps rows near the threshold from oscillating.
  static constexpr double kHotThreshold = 0.02;
  static constexpr double kColdThreshold = 0.005;

  // Sets each count to (count - subtrahend) / divisor, and forgets those that reach zero.
  void lower_counts(uint32_t subtrahend, uint32_t divisor);

  const bool by_threshold_;
  const size_t wanted_;
  size_t max_hot_rows_ = 0;
  KeyIndex counts_;
  KeyIndex hot_;          // used as a set
  double clocks_ = 0;     // the number of steps, which decays like the counts
  uint64_t counted_ = 0;  // uses since the last choice
  uint64_t window_ = 4096;
};

}  // namespace hemiola::table
