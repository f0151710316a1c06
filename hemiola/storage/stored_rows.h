// Reads the rows of a saved parameter table (a matrix, such as one of embeddings) with a bounded
// amount of memory. The rows are spread over *shards*, the files that the nodes have saved.
//
// The files are memory-mapped, and their pages are returned to the operating system each time that
// 16 MiB have been read. A *key* is the id of a row. A dense table, whose keys are 0 to n - 1, is
// read by key (key_runs.h). A sparse table, whose keys are any 64-bit ids, is read by partition (a
// fixed group of keys). shard.h describes the files.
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

// A stored row consists of its parameter values, followed by the optimiser's state. The methods
// copy its first row.size() floats, and `row` must not be longer than a stored row. Not
// thread-safe.
class StoredRows {
 public:
  // REQUIRES: the checksums of the files in `folder` have been verified. Throws Error if the files
  // contradict `table`, their description in the saved model.
  StoredRows(const std::string& folder, const StoredTable& table);

  // REQUIRES: the table is dense.
  void copy(uint32_t key, std::span<float> row) const;

  // These copy one row after the other to `row`, and call `visit` with the key of each. For a
  // sparse table they throw Error if a key occurs twice or is in the wrong partition.
  using Visit = std::function<void(Key)>;
  void each(std::span<float> row, const Visit& visit) const;
  // REQUIRES: the table is sparse.
  void each_in_partition(uint32_t partition, std::span<float> row, const Visit& visit) const;

 private:
  // A shard, and the index of a row within it.
  using Position = KeyRuns::Position;
  struct OpenShard {
    std::string path;
    std::unique_ptr<SafetensorsFile> file;
    std::span<const std::byte> keys, values, state;
    // Sparse tables: partition p has the rows from partition_starts[p] to partition_starts[p + 1].
    std::vector<uint64_t> partition_starts;
  };

  OpenShard open(const std::string& path, const Shard& shard) const;
  bool find_runs();       // fills runs_; false if the keys do not form runs (see below)
  void index_each_key();  // fills positions_
  Key key_at(Position position) const;
  void copy_from(Position position, std::span<float> row) const;
  void count_read(size_t bytes) const;  // releases the pages after every 16 MiB

  StoredTable table_;
  std::vector<OpenShard> shards_;
  // For a dense table: finds the position of a key without an entry for each key. It relies on the
  // shards listing their keys in *runs*, which are evenly spaced sequences such as 5, 1029, 2053.
  KeyRuns runs_;
  // The position of each key, which is only stored if the keys do not form runs. That can happen in
  // small tables, and in files from earlier versions of Hemiola, in which rows moved between nodes.
  std::vector<Position> positions_;
  mutable size_t bytes_since_release_ = 0;
};

}  // namespace hemiola
