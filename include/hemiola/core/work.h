// What a worker is asked to do: process a block, or do its part of a hook.
#pragma once

#include <cstdint>
#include <optional>

namespace hemiola {

// The block to process now, and hints for prefetching later ones. Those may go to another worker
// after all, so the result of a block must not depend on them.
struct Work {
  // The index in BlockPlan::blocks.
  uint32_t block = 0;
  // Counted from 0.
  uint32_t epoch = 0;
  // The block that this worker will process after `block`, if that is already decided.
  std::optional<uint32_t> next;
  // The last block that is already planned for this worker, which may be `block` itself. Under
  // "rotate", the worker requests its partitions early.
  std::optional<uint32_t> last_known = {};
};

// One worker's part of a round of a hook (Run::hook()). After a failure a hook may run again from
// its first round, so it must be safe to repeat.
struct Hook {
  enum class When : uint8_t {
    // When training starts or resumes from a checkpoint, and after a node has failed, left or
    // joined. Some blocks may have been processed in part.
    start,
    // At the end of Run::for_each_block(), and in any other collective operation if a table has
    // been updated since the previous one.
    epoch,
    // Before a model or a checkpoint is written.
    save,
  };
  When when = When::start;
  // Counted from 0 each time that the hook runs.
  uint32_t round = 0;
  // The number of this worker, and how many there are on all nodes. Use them to divide the work.
  uint32_t worker = 0, workers = 1;
};

}  // namespace hemiola
