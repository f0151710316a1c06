// Finds the *hot* rows of a distributed parameter table: those that this node uses so often that it
// should always have a copy of them in its cache. A *use* is a worker's read of a row for which the
// cache has no copy within the staleness bound, or its announcement that it will soon access the
// row.
//
// Counting the uses of every key (the number of a row) would take memory in proportion to the
// table. This class uses the frequent items algorithm of Misra and Gries instead: it has a fixed
// number of counters, and when they are all taken, it lowers them and forgets those that reach
// zero. The counts also decay: they are halved whenever the hot rows are chosen anew.
#pragma once

#include <span>
#include <vector>

#include "hemiola/table/options/placement.h"
#include "hemiola/table/store/key_index.h"

namespace hemiola::table {

class HotRows {
 public:
  // `wanted` is the number of hot rows, and the most used ones are chosen. If `wanted` is
  // Placement::kByThreshold (0), the rows with at least kHotThreshold uses per training step are
  // hot instead, up to 16,384 of them. There are never more than `limit` hot rows.
  HotRows(uint32_t wanted, size_t limit);

  // Counts one use of each of these rows.
  void count(std::span<const Key> keys);
  // Reports that one of the node's workers has ended a training step, also called a clock.
  void tick() { ++clocks_; }
  bool is_hot(Key key) const { return hot_.find(key) != KeyIndex::kAbsent; }

  // The rows that have become hot, and those that are no longer hot.
  struct Change {
    std::vector<Key> hot;
    std::vector<Key> cold;
  };
  // Chooses the hot rows anew if `window_` uses have been counted since the last time. Otherwise
  // the result is empty. `window_` doubles with each choice, up to a limit.
  Change reselect();

 private:
  // A row becomes hot when its uses per training step reach kHotThreshold, and stays hot until they
  // fall below kColdThreshold, so that rows near the threshold do not oscillate.
  static constexpr double kHotThreshold = 0.02;
  static constexpr double kColdThreshold = 0.005;

  // Sets each count to (count - subtrahend) / divisor, and forgets those that reach zero.
  void lower_counts(uint32_t subtrahend, uint32_t divisor);

  const bool by_threshold_;
  const size_t max_hot_rows_;
  KeyIndex counts_;         // a hash map from keys to their uses
  KeyIndex hot_;            // the keys of the hot rows, used as a set
  double clocks_ = 0;       // the number of steps, which decays like the counts
  uint64_t counted_ = 0;    // uses since the last choice
  uint64_t window_ = 4096;  // the next choice is made when counted_ reaches this
};

}  // namespace hemiola::table
