// The rows of a saved table: any row by its key, from the shards.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/io/safetensors.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// Files are mapped, so only what is read takes memory; and if rows had moved between nodes, 8 bytes
// for each row.
class StoredRows {
 public:
  // REQUIRES: the files are verified. Throws Error if they contradict the manifest.
  StoredRows(const std::string& folder, const StoredTable& table);

  // Copies the beginning of the row: its values, then the optimiser's state.
  void copy(uint32_t key, std::span<float> row) const;

 private:
  struct OpenShard {
    std::unique_ptr<SafetensorsFile> file;
    std::span<const std::byte> keys, values, state;
  };

  OpenShard open(const std::string& path, const Shard& shard) const;
  bool in_turn() const;
  void index(const std::string& folder);

  StoredTable table_;
  std::vector<OpenShard> shards_;
  std::vector<uint64_t>
      where_;  // by key: shard << 32 | row; empty: key k is row k / n of shard k % n
};

}  // namespace hemiola
