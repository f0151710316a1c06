// Emergency checkpoints. If nodes have failed while the membership store (the service that records
// which nodes are in the job) is unreachable, the survivors cannot agree on a new set of nodes and
// must stop.
//
// The model consists of tables (parameter matrices), whose rows are spread over the nodes in groups
// called partitions. To keep the job's progress, each survivor writes the partitions that it holds,
// as their owner or as a backup, to a file. The survivor that comes first in the list of the job's
// nodes then merges the files into an ordinary checkpoint. Both steps stream the rows, so they need
// little memory.
#pragma once

#include <atomic>
#include <span>
#include <string>
#include <vector>

#include "hemiola/storage/manifest.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

// The copies that one survivor has of the partitions of one table.
struct SurvivorTable {
  uint32_t partitions = 1;  // how many the whole table has
  std::vector<TableSet::PartitionCopy> copies;

  uint64_t bytes() const;
  // `copies` initially points into the node's tables. This copies the rows, so that they no longer
  // depend on those tables.
  void detach();
};

// Writes one survivor's file. Throws Error if the disk fails, or if `cancelled` is set, which is
// checked before each partition.
void write_survivor_rows(const std::string& path, std::span<const SurvivorTable> tables,
                         const std::atomic<bool>& cancelled);

// Merges the newest copy of each partition in these files, which is the one with the highest
// PartitionCopy::version, into a new checkpoint in `folder`, and returns its path. `manifest`
// describes the checkpoint; this function fills in its list of files and its number among the
// folder's checkpoints. `data` supplies the shapes of the tables and the names of their rows, such
// as the words or user ids that they stand for. Throws Error if a partition is missing from all
// files, or if the folder already has a checkpoint from a later point in training.
std::string merge_survivor_rows(const std::string& folder, const std::vector<std::string>& files,
                                Manifest manifest, const JobData& data);

}  // namespace hemiola
