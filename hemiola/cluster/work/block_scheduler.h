// Assigns blocks to workers. BlockScheduler does so on demand, depending on the plan:
//
//  - If the blocks form a grid, grid.h chooses. Only then can a worker be refused a block while
//    some are left.
//  - With BlockPlan::stays, block b belongs to node b mod N. A node that has finished its own
//    blocks takes the last ones of another node.
//  - Otherwise the worker gets the next of unfinished_blocks().
//
// With fixed_share(), block b belongs to worker b mod P, which makes runs reproducible.
//
// Invariant: each pass assigns each block exactly once, except those that were recorded as finished
// before the membership last changed.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "hemiola/cluster/work/grid.h"
#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Nodes compare this hash to find out whether they have divided their data in the same way.
uint64_t hash_of(const BlockPlan& plan);

// The result is in the order of assignment, which is shuffled unless `in_order` is set.
std::vector<uint32_t> unfinished_blocks(uint32_t blocks, uint64_t seed, bool in_order,
                                        uint32_t pass, const ProgressLog& progress_log);

std::vector<uint32_t> fixed_share(uint32_t blocks, uint64_t seed, uint32_t pass, WorkerId worker,
                                  uint32_t workers, bool in_order = false,
                                  const ProgressLog& progress_log = {});

class BlockScheduler {
 public:
  // `progress_log` is as of the last membership change.
  BlockScheduler(std::shared_ptr<const BlockPlan> plan, uint32_t workers, uint32_t workers_per_node,
                 ProgressLog progress_log = {});

  const BlockPlan& plan() const { return *plan_; }
  uint64_t plan_hash() const { return plan_hash_; }

  // Returns nullopt if there is no block left for this worker in the pass. The worker has finished
  // all blocks that it was given, except for the last `unfinished` of them. The pass is shuffled
  // with the `seed` of its first request.
  std::optional<uint32_t> next(WorkerId worker, uint32_t pass, uint64_t seed,
                               uint32_t unfinished = 0);
  // Calls next() up to `max_blocks` times, and fewer towards the end of the pass, so that all
  // workers finish together. With BlockPlan::workers_reserve_columns it returns a stripe (grid.h),
  // which may be longer than `max_blocks`.
  std::vector<uint32_t> assign_blocks(WorkerId worker, uint32_t pass, uint64_t seed,
                                      uint32_t unfinished, uint32_t max_blocks);
  // Whether the pass has unassigned blocks. REQUIRES: at least one worker has not yet asked for a
  // block of a later pass.
  bool any_left(uint32_t pass) const;

 private:
  struct WorkerState {
    std::deque<uint32_t> blocks;   // assigned to the worker and not yet finished
    std::optional<uint32_t> last;  // the block assigned to it most recently
    uint32_t pass = 0;             // the latest pass for which it has asked
    bool over = false;             // the grid had no block for its last request in `pass`
  };
  // The state of one pass.
  struct UnassignedBlocks {
    // Without a grid: a queue for each node if blocks belong to nodes, and otherwise one for all.
    std::vector<std::deque<uint32_t>> by_node;
    std::optional<Grid::UnassignedBlocks> in_grid;  // used instead if there is a grid
    size_t blocks = 0;

    // Removes and returns the first block of the node's queue, or else the last of the longest one.
    uint32_t take(NodeId node);
  };

  // Notes which blocks the worker has finished. Returns nullptr if it can get none in this pass.
  UnassignedBlocks* begin_request(WorkerId worker, uint32_t pass, uint64_t seed,
                                  uint32_t unfinished);
  // `blocks` is the desired number of blocks in the stripe.
  std::vector<uint32_t> next_stripe(WorkerId worker, UnassignedBlocks& left, uint32_t blocks);
  // The nodes none of whose workers will take another block in this pass.
  NumberSet finished_nodes(uint32_t pass, uint32_t workers_per_node) const;
  // Returns the unassigned blocks of the pass, and creates that state at its first request.
  UnassignedBlocks& left_of(uint32_t pass, uint64_t seed);
  void forget_old_passes();

  std::shared_ptr<const BlockPlan> plan_;
  uint64_t plan_hash_;
  uint32_t workers_per_node_, nodes_;
  // Only workers with a number below this get blocks.
  size_t active_workers_ = 0;
  ProgressLog progress_log_;
  std::optional<Grid> grid_;
  std::vector<WorkerState> workers_;
  std::map<uint32_t, UnassignedBlocks> left_;  // by pass
};

}  // namespace hemiola
