// Reads the rows of a saved parameter table, whichever shard (the file of one node) they are in, in
// bounded memory.
//
// The files are memory-mapped, and their pages are given back after every few megabytes. A dense
// table, whose keys are 0 to n - 1, is read by key (key_runs.h). A sparse table, whose keys are any
// 64-bit ids, is read by partition (a fixed group of keys). shard.h describes the files.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/io/safetensors.h"
#include "hemiola/storage/key_runs.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// A stored row has the values and then the optimiser's state. The methods copy as long a prefix of
// it as `row` has room for. Not thread-safe.
class StoredRows {
 public:
  // REQUIRES: the files are verified. Throws Error if they contradict `table`, their description in
  // the saved model.
  StoredRows(const std::string& folder, const StoredTable& table);

  // REQUIRES: the table is dense.
  void copy(uint32_t key, std::span<float> row) const;

  // These copy one row after the other to `row`, and call `visit` for each. For a sparse table they
  // throw Error if an id occurs twice or is in the wrong partition.
  using Visit = std::function<void(Key)>;
  void each(std::span<float> row, const Visit& visit) const;
  // REQUIRES: the table is sparse.
  void each_in_partition(uint32_t partition, std::span<float> row, const Visit& visit) const;

 private:
  using Position = KeyRuns::Position;
  struct OpenShard {
    std::string path;
    std::unique_ptr<SafetensorsFile> file;
    std::span<const std::byte> keys, values, state;
    // Sparse tables: partition p has the rows from partition_starts[p] to partition_starts[p + 1].
    std::vector<uint64_t> partition_starts;
  };

  OpenShard open(const std::string& path, const Shard& shard) const;
  bool find_runs();  // fills runs_; false if the keys do not form runs
  void index_each_key();
  Key key_at(Position position) const;
  void copy_from(Position position, std::span<float> row) const;
  void count_read(size_t bytes) const;  // gives the pages back when enough has been read

  StoredTable table_;
  std::vector<OpenShard> shards_;
  KeyRuns runs_;  // finds a key's position from runs of evenly spaced keys
  // By key, and only if the keys do not form evenly spaced runs. Small tables and the files of
  // earlier versions, whose rows moved between nodes, may need it.
  std::vector<Position> positions_;
  mutable size_t bytes_since_release_ = 0;
};

}  // namespace hemiola
