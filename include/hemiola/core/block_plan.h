// How the training data are divided into blocks, the units of work that the scheduler assigns.
//
// Workers differ in speed and may fail, so none of them has a fixed share of the data. The user's
// training code (the *program*) instead describes its data as a list of blocks. In each pass over
// the data, the scheduler assigns every block to a worker that is free, and assigns it again if
// that worker fails. The engine (the Hemiola library, which includes the scheduler) never sees the
// data: it knows a block only by its index in the plan and by its number of examples.
//
//   BlockPlan plan;
//   for (const Shard& shard : shards) plan.blocks.push_back({.examples = shard.size});
//
// A model such as matrix factorisation can also arrange its blocks in a grid, as in Gemulla et
// al.'s distributed SGD (DSGD). For example, block (i, j) has the ratings of user group i for item
// group j. Blocks in different rows and columns of the grid update different parameters, so they
// can run in parallel without conflicts.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

// One block. Its *row group* and *column group* are its row and column in the grid. Blocks with the
// same row group or the same column group update the same parameters, so the scheduler avoids
// assigning them at the same time. Either every block of a plan has both groups and no two blocks
// have the same pair, or no block has a group.
//
// Under the synchronisation method "rotate", parameters move to the node that needs them. Those of
// the column groups move all the time, whereas those of the row groups mostly stay on one node, so
// use the dimension with more parameters for the row groups. Parameters move in *partitions*, fixed
// sets of rows of a parameter matrix (see RowPartitions in table_spec.h). If each group updates one
// partition, give the group the number of that partition.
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

  // If true, a worker is assigned its next block before it begins the current one, so that the
  // program knows its next block (Work::next) and can prefetch that block's parameters.
  bool looks_ahead = false;

  // The engine sets `workers_reserve_columns`, `stays` and `homes`; a program need not.

  // If true, the workers agree among themselves on who uses which column group at any time. The
  // scheduler then only keeps them in different row groups, and can assign many blocks at once.
  bool workers_reserve_columns = false;

  // If true, a block goes to the same node in every pass, unless another node runs out of its own
  // blocks and takes it. This has no effect with `in_order`.
  bool stays = false;

  // If each row group updates one partition: for each partition, the rank of the node on which it
  // should normally stay. If the list is empty, the partitions are assigned to the nodes
  // round-robin.
  std::vector<uint32_t> homes;
  // The cost, expressed in examples, of moving a row group's partition to another node to balance
  // the load. Between passes, for example, the scheduler moves a partition only if the examples of
  // its row group in 16 passes add up to at least this number. Several passes count because the
  // move is paid for once and helps in every later pass; 16 is a heuristic (kPassesPerMove).
  uint32_t min_examples_to_move = 0;

  uint64_t examples() const {
    uint64_t sum = 0;
    for (const BlockSpec& block : blocks) sum += block.examples;
    return sum;
  }
};

}  // namespace hemiola
