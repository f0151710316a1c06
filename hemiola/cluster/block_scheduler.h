// Which worker works on which block of the training data, and when.
//
// Dynamic: a worker that asks gets the best of the blocks left, so slow workers do fewer. Where
// blocks share rows, cluster/grid.h says which is best. Where blocks stay, block b is node b mod
// N's; a node that has done its own takes the last of another. Else it is the next one. Only in a
// grid may a worker idle while blocks are left.
// Fixed: block b belongs to worker b mod P, in an order that depends on the pass.
//
// Invariant: each pass deals each block exactly once, but none that was done before.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "hemiola/cluster/grid.h"
#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/block_plan.h"
#include "hemiola/core/types.h"

namespace hemiola {

// Nodes compare it, to find out whether they cut their data in the same way.
uint64_t hash_of(const BlockPlan& plan);

// The order in which blocks are dealt: 0 .. blocks-1, shuffled by seed and pass unless in_order.
std::vector<uint32_t> assignment_order(uint32_t blocks, uint64_t seed, uint32_t pass,
                                       bool in_order = false);

// The fixed blocks of one worker in one pass, in order, without those that are done.
std::vector<uint32_t> fixed_share(uint32_t blocks, uint64_t seed, uint32_t pass, WorkerId worker,
                                  uint32_t workers, bool in_order = false,
                                  const ProgressLog& progress_log = {});

class BlockScheduler {
 public:
  // The workers of a node have consecutive numbers. `agenda`: what was done when this view began.
  BlockScheduler(std::shared_ptr<const BlockPlan> plan, uint32_t workers, uint32_t workers_per_node,
                 ProgressLog progress_log = {});

  const BlockPlan& plan() const { return *plan_; }
  uint64_t plan_hash() const { return plan_hash_; }

  // nullopt: all blocks of the pass are dealt out. The worker has done the blocks that it was given
  // but for the last `holds`. A pass has the seed of the first worker that asks.
  std::optional<uint32_t> next(WorkerId worker, uint32_t pass, uint64_t seed, uint32_t holds = 0);
  // Up to `most` of next(). They become fewer as the pass ends, so that all workers end together.
  std::vector<uint32_t> several(WorkerId worker, uint32_t pass, uint64_t seed, uint32_t holds,
                                uint32_t most);
  // Whether blocks are left. REQUIRES: the pass is not over.
  bool any_left(uint32_t pass) const;

 private:
  struct Hand {
    std::deque<uint32_t> blocks;   // that the worker has
    std::optional<uint32_t> last;  // that it was given
    uint32_t pass = 0;             // the latest that it asked for
    bool over = false;             // it was told that this pass is over
  };
  // The blocks of a pass that are left.
  struct Left {
    std::vector<std::deque<uint32_t>> by_node;
    std::optional<Grid::Left> in_grid;
    size_t blocks = 0;

    uint32_t take(NodeId node);
  };

  NumberSet away(uint32_t pass) const;
  Left& left_of(uint32_t pass, uint64_t seed);
  void forget_old_passes();

  std::shared_ptr<const BlockPlan> plan_;
  uint64_t plan_hash_;
  uint32_t workers_per_node_, nodes_;
  size_t at_work_ = 0;  // so many workers get blocks
  ProgressLog progress_log_;
  std::optional<Grid> grid_;
  std::vector<Hand> hands_;        // by worker
  std::map<uint32_t, Left> left_;  // by pass
};

}  // namespace hemiola
