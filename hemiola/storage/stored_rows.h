// Reads a saved table's shards in bounded memory: they are memory-mapped, and their pages are
// released after every 16 MiB. A dense table is read by key, and a sparse one by partition.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/types.h"
#include "hemiola/storage/key_runs.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

// The methods copy the first row.size() floats of a row's values and optimiser state, so `row` must
// not be longer than those. The class is not thread-safe.
class StoredRows {
 public:
  // REQUIRES: the checksums have been verified. Throws Error if the files contradict `table`.
  StoredRows(const std::string& folder, const StoredTable& table);

  // REQUIRES: the table is dense.
  void copy(uint32_t key, std::span<float> row) const;

  // These copy one row after the other to `row`, and call `visit` with the key of each. For a
  // sparse table they throw Error if a key occurs twice or is in the wrong partition.
  using Visit = std::function<void(Key)>;
  void each(std::span<float> row, const Visit& visit) const;
  // REQUIRES: the table is sparse.
  void each_in_partition(uint32_t partition, std::span<float> row, const Visit& visit) const;
  std::vector<uint64_t> push_counts(uint32_t partition) const;  // see shard.h

 private:
  using Position = KeyRuns::Position;
  struct OpenShard {
    std::string path;
    std::unique_ptr<SafetensorsFile> file;
    std::span<const std::byte> keys, values, state;
    // Sparse tables: partition p has the rows from partition_starts[p] to partition_starts[p + 1].
    std::vector<uint64_t> partition_starts;
    std::span<const std::byte> push_counts = {};
    std::vector<uint64_t> push_count_starts = {};  // likewise; empty if the file has none
  };

  OpenShard open(const std::string& path, const Shard& shard) const;
  bool find_runs();       // fills runs_; false if the keys do not form runs (see below)
  void index_each_key();  // fills positions_
  Key key_at(Position position) const;
  void copy_from(Position position, std::span<float> row) const;
  void count_read(size_t bytes) const;  // releases the pages after every 16 MiB

  StoredTable table_;
  std::vector<OpenShard> shards_;
  KeyRuns runs_;
  // By key, but only if the keys do not form runs, as in small tables or files of earlier versions.
  std::vector<Position> positions_;
  mutable size_t bytes_since_release_ = 0;
};

}  // namespace hemiola
