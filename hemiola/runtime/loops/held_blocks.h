// The body of blocks() runs between attempts and cannot be aborted. So when a generation begins,
// the workers tell each other which blocks they *hold*: have begun, and not reported. The scheduler
// may assign these again, but whoever gets one skips it. Both functions are collective.
#pragma once

#include <vector>

#include "hemiola/runtime/rows/stamps.h"
#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// `own` are this worker's, oldest first, in a loop of `count` blocks.
void share_held_blocks(WorkerGeneration& generation, const Declarations& declared,
                       const BlockStamps& stamps, const std::vector<uint32_t>& own, size_t count);
// Precedes the first block that a worker takes of a pass with exactly-once tables, in each
// generation.
void prepare_stamps(WorkerGeneration& generation, const Declarations& declared,
                    const BlockStamps& stamps, size_t count);

}  // namespace hemiola::runtime
