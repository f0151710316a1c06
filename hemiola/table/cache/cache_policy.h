// Decides how nodes cache the rows of a table, which is a matrix of parameters whose rows are each
// owned by one node. The decisions follow from the table's consistency model (options/staleness.h)
// and from its *placement*, the policy for which nodes hold which rows (options/placement.h). All
// combinations use the same protocol, and differ only in what this class's methods return.
//
// There are three kinds of cached copy. The owner does not track a *temporary* copy, whereas it
// keeps a *subscription* up to date. A *lease* is a subscription that only one node has. That node
// may delay sending its changes to the owner, so the row has in effect moved.
//
// An *intent* is a worker's announcement that it will use certain rows soon. A *clock* is one
// training step.
//
// These placements occur below:
//
//   static      rows stay with their owners, and are cached where they are used
//   replicate   every node keeps copies of all used rows, or of its Placement::hot most used ones
//   intent      a row is leased if only one node has an intent for it, and copied if several do
//
// The placements "relocate" and "nups" (from the parameter server NuPS) lease a row to the node
// with the most recent intent for it. "nups" also replicates the most used rows. A table with the
// placement "rotate" has no cache, because its rows move in whole groups (rotation/rotation.h).
#pragma once

#include "hemiola/table/messages.h"
#include "hemiola/table/options/options.h"

namespace hemiola::table {

class CachePolicy {
 public:
  // `fits`: the cache has room for the whole table.
  CachePolicy(const TableOptions& options, bool fits)
      : rule_(options.staleness),
        placement_(options.placement),
        lossy_(options.coding.lossy()),
        fits_(fits),
        is_eager_(rule_.push && !options.growth.any()) {}

  bool fits() const { return fits_; }
  // Every node keeps copies of all rows that it has used.
  bool replicates_all() const {
    return placement_.kind == Placement::Kind::replicate && placement_.hot == Placement::kAll;
  }
  // Every node keeps copies of the rows that it uses most, but not of all rows.
  bool has_hot_rows() const { return placement_.replicates() && !replicates_all(); }
  bool leases() const { return placement_.moves(); }
  // Subscriptions end with the intents that caused them.
  bool follows_intents() const { return placement_.adapts() && !replicates_all(); }
  // A node that has an intent for a row keeps a copy when another node has such an intent too.
  bool shares_wanted_rows() const { return placement_.kind == Placement::Kind::intent; }

  // The kind of copy to request for a row that a worker needs now, and has not announced.
  CopyMode mode_on_demand() const {
    const bool eager = placement_.adapts() ? replicates_all() : is_eager_;
    return eager ? CopyMode::subscription : CopyMode::temporary;
  }
  // The kind of copy to request for an announced row. In a table that exceeds the cache most rows
  // are evicted before their next use, so under the placement "static" a node fetches temporary
  // copies of them unless is_eager_ is set, and their owners need not track subscribers. It does
  // the same if the staleness bound is 0.
  CopyMode mode_on_intent() const {
    if (leases()) return CopyMode::lease;
    const bool subscribes = placement_.adapts() || is_eager_ || (rule_.bound > 0 && fits_);
    return subscribes ? CopyMode::subscription : CopyMode::temporary;
  }
  bool has_subscriptions() const { return mode_on_intent() != CopyMode::temporary; }
  // How many clocks (steps) ahead a row may be requested. A temporary copy that is requested
  // earlier would be too stale when it is used.
  int32_t longest_lead() const { return has_subscriptions() ? INT32_MAX : rule_.bound; }

  // For how many clocks a temporary copy is kept; 0: until it is evicted. Lossy compression is a
  // reason to keep it until then, because a node that drops a copy must first send the owner what
  // compression has left out of its updates. Without a staleness bound the lifetime is one clock,
  // because nothing else would make the node fetch the row again.
  int32_t lifetime_of_temporary() const {
    if (placement_.adapts() || !rule_.bounded()) return 1;
    return fits_ || lossy_ ? 0 : rule_.bound + 1;
  }
  // The workers' changes of cached copies may be held back for up to 16 steps, so that repeated
  // changes of a row are sent together.
  bool gathers_changes() const { return placement_.adapts() && !rule_.bounded(); }

 private:
  // Its `bound` is how many clocks stale a row may be, and `push` says that owners refresh copies
  // without being asked.
  const StalenessRule rule_;
  // Its adapts() is true for every placement but "static", moves() for those that lease rows, and
  // replicates() for those that copy some or all rows to every node.
  const Placement placement_;
  const bool lossy_;  // rows or updates are sent with lossy compression
  const bool fits_;
  // If true, all copies under the placement "static" are subscriptions. A row must exist for as
  // long as a subscription to it lasts, so a table that creates a row only after several updates to
  // it or lets unused ones expire (`options.growth`) has only temporary copies.
  const bool is_eager_;
};

}  // namespace hemiola::table
