// Divides a table's rows among the workers. REQUIRES: no worker changes the table meanwhile.
#pragma once

#include <vector>

#include "hemiola/runtime/worker/generation.h"

namespace hemiola::runtime {

std::vector<PartitionView> own_partitions(WorkerGeneration& generation, TableId table);
std::vector<int64_t> owned_keys(WorkerGeneration& generation, TableId table, const TableSpec& spec);
uint64_t count_owned_keys(WorkerGeneration& generation, TableId table, const TableSpec& spec);

}  // namespace hemiola::runtime
