// Finds the blocks that lost workers have left half done, and decides who repeats them.
//
// A row of an exact table has one stamp for each worker number (row_copies.h), so a replacement
// writes where its predecessor did. Invariant: no worker begins a block while its number has stamps
// of another block that may still be repeated.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "hemiola/table/table_set.h"

namespace hemiola::runtime {

struct StampedBlock {
  uint32_t worker = 0;  // Run::id()
  uint32_t block = 0;   // within its loop

  auto operator<=>(const StampedBlock&) const = default;
};

// Adds the stamps of a loop's `wanted` blocks to `found`. `first_block` is the number that
// RowCopies::begin_block() gets for its block 0. Stamps follow the first `length` floats of a row.
void collect_stamps(const PartitionView& partition, size_t length, uint64_t first_block,
                    const std::vector<bool>& wanted, std::set<StampedBlock>& found);

struct Repeats {
  // By worker: the blocks that it does, in this order, before any of the scheduler's.
  std::map<uint32_t, std::vector<uint32_t>> blocks;
  // Some worker's stamps are needed by another worker. Nobody begins further blocks until all have
  // met after their repeats.
  bool need_pause = false;
};

// `held` has an entry for every worker of the generation: the block that it has begun and not
// reported, if any. `unfinished` has all stamps of blocks that are not done.
Repeats assign_repeats(const std::map<uint32_t, std::optional<uint32_t>>& held,
                       const std::set<StampedBlock>& unfinished);

}  // namespace hemiola::runtime
