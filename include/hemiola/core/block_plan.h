// How a program divides its data into blocks. The engine never sees the data: it knows a block only
// by its index in the plan and its number of examples.
//
// The blocks may form a grid, as in DSGD (Gemulla et al.). For example, block (i, j) has the
// ratings of user group i for item group j.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

// One block, with its row and column in the grid. Blocks that share a group update the same
// parameters, so the scheduler avoids assigning them at the same time. Either every block of a plan
// has both groups and no two blocks have the same pair, or no block has a group.
//
// Under "rotate", the parameters of column groups move all the time and those of row groups mostly
// stay, so use the dimension with more parameters for the rows. If each group updates one
// partition, give it the number of that partition (RowPartitions in table_spec.h).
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

  // If true, a worker knows its next block (Work::next) in advance, so that it can prefetch.
  bool looks_ahead = false;

  // The engine sets `workers_reserve_columns`, `stays` and `homes`; a program need not.

  // If true, the workers agree among themselves on who uses which column group at any time. The
  // scheduler then only keeps them in different row groups, and can assign many blocks at once.
  bool workers_reserve_columns = false;

  // If true, a block goes to the same node in every pass, unless another node runs out of its own
  // blocks and takes it. This has no effect with `in_order`.
  bool stays = false;

  // If each row group updates one partition: the rank of the node on which each partition should
  // normally stay. If the list is empty, they are assigned round-robin.
  std::vector<uint32_t> homes;
  // The cost, in examples, of moving a row group's partition to balance the load. Between passes, a
  // partition moves only if its group has at least this many examples in 16 passes
  // (kPassesPerMove).
  uint32_t min_examples_to_move = 0;

  uint64_t examples() const {
    uint64_t sum = 0;
    for (const BlockSpec& block : blocks) sum += block.examples;
    return sum;
  }
};

}  // namespace hemiola
