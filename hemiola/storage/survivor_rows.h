// Emergency checkpoints. If nodes fail while the membership store is unreachable, the survivors
// must stop. Each writes the partitions that it owns or backs up to a file, and the first survivor
// in the membership merges these into an ordinary checkpoint. Both steps stream the rows.
#pragma once

#include <atomic>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/table/table_set.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

// The copies that one survivor has of the partitions of one table.
struct SurvivorTable {
  uint32_t partitions = 1;  // how many the whole table has
  std::vector<TableSet::PartitionCopy> copies;

  uint64_t bytes() const;
  // Copies the rows, so that `copies` no longer points into the node's tables.
  void detach();
};

// Throws Error if the disk fails or `cancelled` is set, which is checked before each partition.
void write_survivor_rows(const std::string& path, std::span<const SurvivorTable> tables,
                         const std::atomic<bool>& cancelled);

// Merges the newest copy of each partition into a new checkpoint in `folder`, and returns its path.
// It fills in the manifest's files and number. Throws Error if a partition is missing, or if the
// folder has a checkpoint from later in training.
std::string merge_survivor_rows(const std::string& folder, const std::vector<std::string>& files,
                                Manifest manifest, Bytes position, const JobData& data);

}  // namespace hemiola
