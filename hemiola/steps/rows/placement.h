// Decides which nodes hold which partitions, a few moves at a time. In the order of importance:
//
// 1. Each partition has a holder that is not leaving.
// 2. It has a second one in another failure domain, if the job wants two copies and memory allows.
//    A node that is almost full drops partitions that have another holder.
// 3. The nodes hold shares in proportion to their speeds. Tables may grow, so a node gets more
//    than its share of all memory only until a third of its own is full.
#pragma once

#include <cstdint>
#include <vector>

#include "hemiola/steps/rows/messages.h"

namespace hemiola::steps {

struct HolderFleet {
  struct Node {
    uint64_t domain = 0;
    RowMemory memory = {};
    bool is_leaving = false;
    double speed = 1;
  };

  std::vector<Node> nodes;
  uint32_t copies = 1;
  double partition_bytes = 0;

  bool has_full_node() const;
  uint32_t possible_copies() const;  // there may be too few domains for `copies`
};

// Returns at most one move for each partition, and none if nothing can be improved. No node sends
// or receives more than `most` copies. A partition without a holder gets a move without a source.
std::vector<Move> plan_moves(const HolderFleet& fleet, const std::vector<Holders>& holders,
                             uint32_t most);
// The holders after any number of such moves.
std::vector<Holders> settled(const HolderFleet& fleet, std::vector<Holders> holders);
// How many partitions have fewer than `copies` holders that are not leaving.
uint32_t count_lacking(const HolderFleet& fleet, const std::vector<Holders>& holders,
                       uint32_t copies);

}  // namespace hemiola::steps
