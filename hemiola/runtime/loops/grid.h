// Plans whose blocks each use one partition of each of two tables (Run::grid()).
#pragma once

#include <span>

#include "hemiola/block.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/runtime/worker/declarations.h"

namespace hemiola::runtime {

class Grid {
 public:
  Grid(const Declarations& declared, const BlockPlan& plan) : declared_(declared), plan_(plan) {}

  PartitionRows partition(const Block& block, TableId table) const;

 private:
  const Declarations& declared_;
  const BlockPlan& plan_;
};

BlockPlan plan_grid(const Declarations& declared, TableId rows, TableId columns,
                    std::span<const uint32_t> examples);
void require_distinct_pairs_of_groups(const BlockPlan& plan);

}  // namespace hemiola::runtime
