// Makes each push to an exactly-once table count once, although its block may be repeated.
//
// Each row ends with a *stamp* for each worker number: the last block in which that worker pushed
// to the row, and how many rows that block had pushed by then. A replacement writes where its
// predecessor did. Invariant: no worker begins a block while its number has stamps of another block
// that may still be repeated.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "hemiola/runtime/position/variables.h"
#include "hemiola/table/table_set.h"

namespace hemiola::runtime {

class BlockStamps {
 public:
  BlockStamps(uint32_t worker, Variables& variables) : worker_(worker) {
    variables.add_counters("blocks", blocks_before_);
  }

  uint32_t worker() const { return worker_; }
  // Blocks are numbered through the whole run, and a call of once() counts as a loop of one.
  uint64_t blocks_before() const { return blocks_before_; }
  void end_loop(uint64_t blocks) { blocks_before_ += blocks; }
  void begin_block(uint32_t in_loop) { block_ = blocks_before_ + in_loop, pushed_in_block_ = 0; }
  void end_block() { block_.reset(); }
  bool is_in_block() const { return block_.has_value(); }

  void require_room(const std::string& table, size_t rows) const;
  // Records the next push in a row's stamps. Returns false if the row has it already.
  bool stamp(std::span<float> stamps);

 private:
  const uint32_t worker_;
  uint64_t blocks_before_ = 0;
  std::optional<uint64_t> block_;
  uint32_t pushed_in_block_ = 0;
};

struct StampedBlock {
  uint32_t worker = 0;  // Run::id()
  uint32_t block = 0;   // within its loop

  auto operator<=>(const StampedBlock&) const = default;
};

// Adds the stamps of a loop's `wanted` blocks to `found`. `first_block` is the number of its block
// 0. Stamps follow the first `length` floats of a row.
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
