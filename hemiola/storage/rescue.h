// An emergency checkpoint, of nodes that cannot agree on anything: some are lost, and the
// membership store is away. Each survivor writes what it holds to a file, and the first one puts
// the files together. The result is an ordinary checkpoint of tables.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "hemiola/storage/manifest.h"

namespace hemiola {

// What one survivor holds.
struct Remains {
  struct Table {
    std::vector<uint32_t> keys;
    std::vector<uint32_t> freshness;  // of two rows with one key the fresher counts
    std::vector<float> rows;

    void add(Key key, uint32_t fresh, std::span<const float> row);
  };
  std::vector<Table> tables;
  uint32_t speaks_for = 1;  // nodes: all rows that they have changed are here
};

// Throws Error.
void write_remains(const std::string& path, const Remains& remains);

// Makes the next checkpoint in `folder` of these files, and returns its path. `manifest`: without
// files and number. Rows that nobody holds have their initial values. Throws Error if the files
// do not speak for all manifest.nodes, or if the folder has a checkpoint of a later pass.
std::string rescue(const std::string& folder, const std::vector<std::string>& files,
                   Manifest manifest, const JobData& data);

}  // namespace hemiola
