// What a worker (a training thread) is asked to do: process a block of the training data, or take
// part in a round of maintenance on the tables, the shared matrices of parameters.
//
// The training data are divided into numbered blocks (core/block_plan.h). In each epoch the
// scheduler assigns the blocks to the workers as they become free, so a fast worker processes more
// of them, and the blocks of a failed worker are assigned again. A worker therefore cannot compute
// which blocks it will get; it is told with a `Work`.
#pragma once

#include <cstdint>
#include <optional>

namespace hemiola {

// The block that a worker is to process now, and what is known about its later blocks.
//
// The later blocks are hints for prefetching the data or table rows that they use. They may go to
// another worker after all, for example after a node has failed or joined, so the result of a block
// must not depend on them.
struct Work {
  // The number of the block, which is its index in the list of all blocks (BlockPlan::blocks).
  uint32_t block = 0;
  // The pass over the data, counted from 0.
  uint32_t epoch = 0;
  // The block that this worker will process after `block`, if that is already decided.
  std::optional<uint32_t> next;
  // The last of the blocks that are already planned for this worker, which may be `block` itself.
  // Under the synchronisation scheme "rotate", where partitions (groups of rows of a table) move to
  // the node that needs them next, the worker requests the partitions of that block early.
  std::optional<uint32_t> last_known = {};
};

// The argument of a hook, a function that the user registers with Run::hook(). It describes one
// worker's part of a round of maintenance on the tables, which runs while nobody trains. For
// example, a topic model recomputes its topic counts after a failure has left a block half done.
//
// All workers do their parts of a round, and in the next round each worker sees what the others
// did. After a failure a hook may run again from its first round, so it must be safe to repeat.
struct Hook {
  enum class When : uint8_t {
    // When training starts or resumes from a checkpoint, and after a node has failed, left or
    // joined. Some blocks may have been processed in part.
    start,
    // At the end of Run::for_each_block(), the loop over the training data in which the program
    // changes rows in place (run.h). The hook also runs in any other collective operation (a call
    // that all workers make together), such as the end of Run::blocks(), the loop in which the
    // program works on copies of rows, if updates have been added to a table since the previous
    // collective operation.
    epoch,
    // Before a model or a checkpoint is written.
    save,
  };
  When when = When::start;
  // A hook consists of a fixed number of rounds. This is the current one, counted from 0 each time
  // that the hook runs.
  uint32_t round = 0;
  // The number of this worker, and how many there are on all nodes. Use them to divide the work.
  uint32_t worker = 0, workers = 1;
};

}  // namespace hemiola
