// Looks up the rows of a saved table by key, whichever shard they are in.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/io/safetensors.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// The files are memory-mapped, so only the rows that are read take memory. Unless the rows are
// distributed round-robin over the shards, an index takes another 8 bytes per row.
class StoredRows {
 public:
  // REQUIRES: the files are verified. Throws Error if they contradict the manifest.
  StoredRows(const std::string& folder, const StoredTable& table);

  // Fills `row` with a prefix of the stored row, which has the values and then the optimiser's
  // state.
  void copy(uint32_t key, std::span<float> row) const;

 private:
  struct OpenShard {
    std::unique_ptr<SafetensorsFile> file;
    std::span<const std::byte> keys, values, state;
  };

  OpenShard open(const std::string& path, const Shard& shard) const;
  bool is_round_robin() const;
  void index(const std::string& folder);

  StoredTable table_;
  std::vector<OpenShard> shards_;
  std::vector<uint64_t>
      where_;  // by key: shard << 32 | row; empty: key k is row k / n of shard k % n
};

}  // namespace hemiola
