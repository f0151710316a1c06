// What the totals of a job's passes say about its epochs. Pass 2 e trains epoch e, pass 2 e + 1
// evaluates it.
#pragma once

#include <span>
#include <vector>

#include "hemiola/cluster/calls.h"
#include "hemiola/train/worker.h"

namespace hemiola {

// REQUIRES: the epoch is trained. Without its evaluation the record has no metrics.
EpochRecord record_of(const NodeShare& share, std::span<const PassTotals> passes, uint32_t epoch);

// Of all whole epochs.
std::vector<EpochRecord> records_of(const NodeShare& share, std::span<const PassTotals> passes);

// Throws Error if the loss of the last pass is no number. thorough: also if the run ends worse
// than it began, and than guessing; that reads all data.
void refuse_divergence(const NodeShare& share, std::span<const PassTotals> passes, bool thorough);

// Adds up the counters of all workers, each of which calls it.
RunTotals totals_of_all(WorkerTotals spent, const NodeCounters& node, const TableSet& tables,
                        WorkerId worker, const Checkpoints::Sum& sum);

// How far `epoch` is, from the examples and seconds of this node since it began in epoch `first`,
// of which `before` examples were done.
LiveState live_state(const NodeShare& share, uint32_t first, uint32_t epoch, uint64_t examples,
                     double seconds, uint64_t before = 0);

// The parts of the evaluation whose rows the worker's node has, or else its share. The workers of a
// node take turns. All workers call it.
std::vector<uint32_t> parts_of(WorkerId worker, const NodeShare& share,
                               const Checkpoints::Sum& sum);

}  // namespace hemiola
