// Decides which node owns each partition after a membership change. It is a pure function of the
// inventories, so all nodes agree without further messages.
//
// The newest copy of a partition is its *source*. Another copy is *current* if it has at least the
// source's CopyRecord::base_version. A partition goes to its home if the table is small or the home
// has a current copy. Otherwise, so that workers need not wait, it goes to a staying node with the
// source or a current copy, if there is one, and is copied to its home during training.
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
    CopyRecord record;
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
  // The table exceeds TableOptions::large_bytes.
  bool is_large = false;
  bool is_balanced = true;  // every partition goes to its home
};

// `inventories` has the lists of the `place.nodes` staying nodes, and then those of leaving nodes.
// REQUIRES: all listed partitions exist.
OwnershipPlan plan_ownership(std::span<const std::vector<CopyRecord>> inventories,
                             std::span<const NodeId> homes, const Place& place,
                             const TableOptions& options);

}  // namespace hemiola::table
