// Remembers what was computed for the last four lists of keys. A key identifies a row of parameters
// in a table of the parameter server.
//
// A training step usually names the same list of keys three times: to prefetch the rows, to pull
// (read) them and to push updates to them. Comparing two lists is many times cheaper than hashing
// one, or than looking its keys up.
#pragma once

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola::table {

template <class Result>
class RecentLists {
 public:
  // Returns the result that is stored for this list, or nullptr if the list is not a recent one.
  Result* find(std::span<const Key> keys) {
    for (Entry& entry : entries_) {
      if (entry.keys.size() != keys.size() || keys.empty()) continue;
      if (std::memcmp(entry.keys.data(), keys.data(), keys.size_bytes()) == 0) return &entry.result;
    }
    return nullptr;
  }

  // Remembers this list in place of the oldest one. Returns the old list's result, which the caller
  // overwrites, so that its memory is reused. A list with fewer than kShortest or more than
  // kLongest keys is not remembered, and gets the scratch result unremembered_.
  Result& add(std::span<const Key> keys) {
    if (keys.size() < kShortest || keys.size() > kLongest) return unremembered_;
    Entry& entry = entries_[added_++ % entries_.size()];
    entry.keys.assign(keys.begin(), keys.end());
    return entry.result;
  }

 private:
  // Shorter lists are cheap anyway, and longer ones would take too much memory.
  static constexpr size_t kShortest = 16;
  static constexpr size_t kLongest = size_t{1} << 17;

  struct Entry {
    std::vector<Key> keys;
    Result result;
  };

  std::array<Entry, 4> entries_;
  Result unremembered_;
  size_t added_ = 0;
};

}  // namespace hemiola::table
