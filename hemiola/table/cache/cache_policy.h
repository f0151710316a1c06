// Decides how nodes cache a table's rows, from its staleness rule and its placement. All
// combinations use the same protocol, and differ only in what this class returns. CopyMode
// (messages.h) defines the kinds of copy.
#pragma once

#include "hemiola/table/messages.h"
#include "hemiola/table/options/options.h"
#include "hemiola/table/store/row_format.h"

namespace hemiola::table {

class CachePolicy {
 public:
  // `fits`: the cache has room for the whole table.
  CachePolicy(const TableOptions& options, bool fits)
      : rule_(options.staleness),
        placement_(options.placement),
        lossy_(options.coding.lossy()),
        fits_(fits),
        adds_(RowFormat(options).adds()),
        is_eager_(rule_.push && !options.growth.any()) {}

  bool fits() const { return fits_; }
  bool replicates_all() const {
    return placement_.kind == Placement::Kind::replicate && placement_.hot == Placement::kAll;
  }
  bool has_hot_rows() const { return placement_.replicates() && !replicates_all(); }
  bool leases() const { return placement_.moves(); }
  // Subscriptions end with the intents that caused them.
  bool follows_intents() const { return placement_.adapts() && !replicates_all(); }
  // A node that has an intent for a row keeps a copy when another node has such an intent too.
  bool shares_wanted_rows() const { return placement_.kind == Placement::Kind::intent; }

  // For a row that a worker needs now, and has not announced.
  CopyMode mode_on_demand() const {
    const bool eager = placement_.adapts() ? replicates_all() : is_eager_;
    return eager ? CopyMode::subscription : CopyMode::temporary;
  }
  // In a table that exceeds the cache most rows are evicted before their next use, so under the
  // placement "static" their subscriptions would not be worth tracking.
  CopyMode mode_on_intent() const {
    if (leases()) return CopyMode::lease;
    const bool subscribes = placement_.adapts() || is_eager_ || (rule_.bound > 0 && fits_);
    return subscribes ? CopyMode::subscription : CopyMode::temporary;
  }
  bool has_subscriptions() const { return mode_on_intent() != CopyMode::temporary; }
  // Whether temporary copies can take their place on a link that is backed up.
  bool may_suspend_subscriptions() const { return !placement_.adapts() && rule_.bounded(); }
  // A copy that is neither refreshed nor changed in place, and seldom used again, is not worth an
  // entry in the cache. Each worker then keeps the rows of its next steps (access/step_access.h).
  bool bypasses_cache() const { return !has_subscriptions() && !adds_ && !fits_ && !rule_.strict; }
  // In clocks. A temporary copy that is requested earlier would be too stale when it is used.
  int32_t longest_lead() const { return has_subscriptions() ? INT32_MAX : rule_.bound; }

  // In clocks; 0 means until it is evicted. Under lossy compression a copy is kept, because
  // dropping it costs sending its residual. Without a staleness bound it lasts one clock, because
  // nothing else would make the node fetch the row again.
  int32_t lifetime_of_temporary() const {
    if (placement_.adapts() || !rule_.bounded()) return 1;
    return fits_ || lossy_ ? 0 : rule_.bound + 1;
  }
  // Changes of copies may be held back for some steps, so that those of a row are sent together.
  bool gathers_changes() const { return placement_.adapts() && !rule_.bounded(); }

 private:
  const StalenessRule rule_;
  const Placement placement_;
  const bool lossy_;
  const bool fits_;
  const bool adds_;
  // Whether all copies under the placement "static" are subscriptions. A subscribed row must exist,
  // so a table with GrowthLimits has only temporary copies.
  const bool is_eager_;
};

}  // namespace hemiola::table
