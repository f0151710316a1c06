// Decides which node owns each partition (group of rows) of a parameter table after a node has
// failed, left or joined. The owner holds the authoritative values, and other nodes may have
// copies, such as backups. The decision is a pure function of the nodes' inventories (their lists
// of the partitions of which they have copies), so all nodes come to the same result without
// further messages.
//
// The newest copy of a partition is its *source*. It lists the rows that have changed since a
// certain version (CopyRecord::base_version). Another copy is *current* if it has at least that
// version, so that these rows bring it up to date. A partition goes to its *home*, the node that
// owns it when the partitions are spread evenly (layout.h), if the transfer is quick: because the
// table is small, or the home has a current copy. Otherwise it goes to a node that is not leaving
// and has the source or a current copy, if there is one, so that workers need not wait. The
// partition is then copied to its home during training.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/place.h"
#include "hemiola/table/messages.h"

namespace hemiola::table {

struct PartitionPlan {
  struct Copy {
    NodeId node;
    CopyRecord record;  // the copy's entry in that node's inventory, with its version
  };

  NodeId owner;
  std::optional<Copy> source;  // none: the partition is lost
  // The current copies, without the source.
  std::vector<Copy> current;
  // The nodes whose copies are too old to be current.
  std::vector<NodeId> stale;
  // The previous owner's copy is in none of the inventories.
  bool lost_its_owner = false;
};

struct OwnershipPlan {
  std::vector<PartitionPlan> partitions;
  uint64_t rows = 0;  // the total number of rows in the sources of all partitions
  // The table exceeds TableOptions::large_bytes. Otherwise it counts as small.
  bool is_large = false;
  bool is_balanced = true;  // every partition goes to its home
};

// `inventories` has a list for each node that stays or is leaving, and `homes` is indexed by
// partition. `place.nodes` is the number of nodes that stay, whose lists come first. REQUIRES: all
// listed partitions exist.
OwnershipPlan plan_ownership(std::span<const std::vector<CopyRecord>> inventories,
                             std::span<const NodeId> homes, const Place& place,
                             const TableOptions& options);

}  // namespace hemiola::table
