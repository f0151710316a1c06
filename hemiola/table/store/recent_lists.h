// Remembers what was computed for the last four lists of keys. A step usually names the same list
// to prefetch, to pull and to push, and comparing lists is many times cheaper than looking keys up.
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
  Result* find(std::span<const Key> keys) {
    for (Entry& entry : entries_) {
      if (entry.keys.size() != keys.size() || keys.empty()) continue;
      if (std::memcmp(entry.keys.data(), keys.data(), keys.size_bytes()) == 0) return &entry.result;
    }
    return nullptr;
  }

  // Replaces the oldest list, and returns its result for the caller to overwrite. A list that is
  // too short or too long to be remembered gets a scratch result.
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
