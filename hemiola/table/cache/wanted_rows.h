// The rows of one distributed parameter table that this node's workers will use soon, or use all
// the time. If another node owns such a *wanted* row, this node keeps a cached copy of it or a
// *lease*, the right to change its copy without reporting each change to the owner. No row is
// wanted if the table's *placement*, its policy for copying and moving rows (options/placement.h),
// is "static", under which rows never move, or "replicate" with Placement::kAll, under which a node
// keeps every row that it has used.
//
// A row is wanted while an *intent* for it is active. An intent is a worker's announcement that it
// will use the row (intents.h). A row is also wanted while it is *hot*, that is, among the most
// used rows (hot_rows.h).
#pragma once

#include <optional>

#include "hemiola/table/cache/cache_policy.h"
#include "hemiola/table/cache/hot_rows.h"

namespace hemiola::table {

class WantedRows {
 public:
  // `policy` says how the table is cached. At most half of the `cache_capacity` rows may be hot.
  // `placement.hot` is the number of hot rows, or Placement::kByThreshold to choose those whose
  // uses per training step reach 0.02. With Placement::kAll, all rows are copied and none is hot.
  WantedRows(const CachePolicy& policy, const Placement& placement, size_t cache_capacity)
      : shares_(policy.shares_wanted_rows()) {
    if (policy.has_hot_rows()) hot_rows.emplace(placement.hot, cache_capacity / 2);
  }

  // An intent for the rows with these keys (row numbers) becomes active.
  void begin_intent(std::span<const Key> keys) {
    for (const Key key : keys) ++intents_.find_or_insert(key, 0);
  }
  // Ends that intent. Returns the keys that are no longer wanted.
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
  // Whether this node keeps a copy of the row even if another node wants it. If so, the other node
  // can get a copy but no lease.
  bool must_share(Key key) const { return shares_ ? is_wanted(key) : is_hot(key); }

  std::optional<HotRows> hot_rows;  // empty unless the placement keeps copies of hot rows

 private:
  // Whether an intent is enough for must_share(); otherwise the row must be hot.
  const bool shares_;
  KeyIndex intents_;  // how many active intents name each key
};

}  // namespace hemiola::table
