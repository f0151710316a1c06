// The rows for which this node keeps a copy or a lease, because they are hot or have an active
// intent. No row is wanted under the placement "static", or "replicate" with Placement::kAll.
#pragma once

#include <optional>

#include "hemiola/table/cache/cache_policy.h"
#include "hemiola/table/cache/hot_rows.h"

namespace hemiola::table {

class WantedRows {
 public:
  WantedRows(const CachePolicy& policy, const Placement& placement, size_t cache_capacity)
      : shares_(policy.shares_wanted_rows()) {
    if (policy.has_hot_rows()) hot_rows.emplace(placement.hot, cache_capacity / 2);
  }

  void begin_intent(std::span<const Key> keys) {
    for (const Key key : keys) ++intents_.find_or_insert(key, 0);
  }
  // Returns the keys that are no longer wanted.
  std::vector<Key> end_intent(std::span<const Key> keys) {
    std::vector<Key> unwanted;
    for (const Key key : keys) {
      if (--intents_.find_or_insert(key, 1) > 0) continue;
      intents_.erase(key);
      if (!is_hot(key)) unwanted.push_back(key);
    }
    return unwanted;
  }

  bool is_hot(Key key) const { return hot_rows && hot_rows->is_hot(key); }
  bool is_wanted(Key key) const { return intents_.find(key) != KeyIndex::kAbsent || is_hot(key); }
  // Whether this node keeps its copy when another node wants the row, which then gets no lease.
  bool must_share(Key key) const { return shares_ ? is_wanted(key) : is_hot(key); }

  std::optional<HotRows> hot_rows;

 private:
  const bool shares_;
  KeyIndex intents_;  // how many active intents name each key
};

}  // namespace hemiola::table
