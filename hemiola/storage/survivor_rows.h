// Emergency checkpoints. If nodes have failed while the membership store is unreachable, the
// survivors cannot agree on a new membership and must stop. To keep their progress, each survivor
// writes the rows that it holds to a file, and the first survivor merges the files into an ordinary
// checkpoint of tables.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/storage/manifest.h"

namespace hemiola {

// The rows that one survivor holds.
struct SurvivorRows {
  struct Table {
    std::vector<uint32_t> keys;
    std::vector<uint32_t> freshness;  // if survivors have the same key, the highest value wins
    std::vector<float> rows;

    void add(Key key, uint32_t fresh, std::span<const float> row);
  };
  std::vector<Table> tables;
  uint32_t nodes_covered = 1;  // the number of nodes whose updates are all contained here
};

// Throws Error.
void write_survivor_rows(const std::string& path, const SurvivorRows& remains);

// Merges these files into the next checkpoint in `folder` and returns its path. The files and the
// sequence number of `manifest` are filled in here. Rows that no survivor holds get their initial
// values. Throws Error if the files do not cover all manifest.nodes, or if the folder already has a
// checkpoint of a later pass.
std::string merge_survivor_rows(const std::string& folder, const std::vector<std::string>& files,
                                Manifest manifest, const JobData& data);

}  // namespace hemiola
