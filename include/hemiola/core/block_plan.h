// How the training data are divided into blocks, the units of work that the scheduler assigns.
//
// Workers differ in speed and may fail, so none of them has a fixed share of the data. The user's
// training code (the *program*) instead describes its data as a list of blocks. In each pass over
// the data, the scheduler assigns every block to a worker that is free, and assigns it again if
// that worker fails. The engine never sees the data: it knows a block only by its index in the plan
// and by its number of examples.
//
//   BlockPlan plan;
//   for (const Shard& shard : shards) plan.blocks.push_back({.examples = shard.size});
//
// A model such as matrix factorisation can also arrange its blocks in a grid, as DSGD does. For
// example, block (i, j) has the ratings of user group i for item group j. Blocks in different rows
// and columns of the grid update different parameters, so they can run in parallel without
// conflicts.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

// Blocks with the same row group or the same column group update the same parameters, so the
// scheduler avoids assigning them at the same time. Either every block of a plan has both groups
// and no two blocks have the same pair, or no block has a group.
//
// If parameters move between nodes (the scheme "rotate"), make the larger dimension the row groups,
// because it is the column groups that move. If each group corresponds to a partition, a set of a
// table's rows that moves as a whole (RowPartitions), a group's number is that of its partition.
struct BlockSpec {
  static constexpr uint32_t kNoGroup = UINT32_MAX;

  uint32_t examples = 0;
  uint32_t row_group = kNoGroup;
  uint32_t column_group = kNoGroup;
};

struct BlockPlan {
  std::vector<BlockSpec> blocks;

  // If true, every pass assigns the blocks in the order of the list, which suits a learning rate
  // that decays from block to block. Otherwise each pass shuffles them.
  bool in_order = false;

  // If true, a worker is assigned each block one block early, so that the program knows its next
  // block (Work::next) and can prefetch that block's rows.
  bool looks_ahead = false;

  // The engine sets `workers_reserve_columns`, `stays` and `homes`; a program need not.

  // If true, the workers take turns with the column groups by themselves, so the scheduler only
  // keeps them in different row groups, and can assign many blocks at once.
  bool workers_reserve_columns = false;

  // If true, a block goes to the same node in every pass, as long as that node keeps up with the
  // others. It has no effect with `in_order`.
  bool stays = false;

  // For row groups that are partitions: the rank of the node that holds each one. If it is empty,
  // the partitions are assigned to the nodes round-robin.
  std::vector<uint32_t> homes;
  // Such a partition moves to another node only if there are at least this many examples to
  // process.
  uint32_t min_examples_to_move = 0;

  uint64_t examples() const {
    uint64_t sum = 0;
    for (const BlockSpec& block : blocks) sum += block.examples;
    return sum;
  }
};

}  // namespace hemiola
