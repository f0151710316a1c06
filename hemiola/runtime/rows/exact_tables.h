// What a worker does with the tables of exact steps besides reading and pushing (steps/rows/).
#pragma once

#include <vector>

#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

// This node's part of a checkpoint, which training need not wait for, or else of a saved model. The
// leader's has ExactModel::averaged as the last table. REQUIRES: the program is between two steps,
// and has met the others in this generation.
std::vector<ShardContent> shards_of_exact_tables(WorkerGeneration& generation,
                                                 const Declarations& declared, bool for_checkpoint);

uint64_t room_for_exact_rows(const steps::HeldRows& rows, MemoryWatch& memory, Instant now);
// After each step: watches the memory, and waits for a checkpoint if too much of it is taken by the
// old values of rows that are still to be written.
void watch_exact_tables(WorkerGeneration& generation);

}  // namespace hemiola::runtime
