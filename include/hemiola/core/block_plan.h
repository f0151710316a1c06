// How the training data are cut into blocks.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

// Blocks with the same row group or column group touch the same rows: the dealer avoids giving them
// out at the same time. Either all blocks of a plan have both groups, and no two the same, or none
// has any. Where rows travel, those of a row group should be the more. Groups that are pieces of
// tables (Task::pieces) have the pieces' numbers.
struct BlockSpec {
  static constexpr uint32_t kNoGroup = UINT32_MAX;

  uint32_t examples = 0;
  uint32_t row_group = kNoGroup;
  uint32_t column_group = kNoGroup;
};

struct BlockPlan {
  std::vector<BlockSpec> blocks;

  // True: each pass deals the blocks in this order, for learning rates that fall from block to
  // block. False: each pass draws an order.
  bool in_order = false;

  // True: unless `in_order`, a block goes to the same node in each pass, if that node keeps up.
  bool stays = false;

  // By row group, if they are pieces: the rank of the node that has it. Empty: they go in turn.
  std::vector<uint32_t> homes;
  // It is not worth to move such a piece for fewer examples.
  uint32_t least_to_move = 0;

  uint64_t examples() const {
    uint64_t sum = 0;
    for (const BlockSpec& block : blocks) sum += block.examples;
    return sum;
  }
};

}  // namespace hemiola
