// Shards are the files that one node contributes to a model or a checkpoint. They hold either its
// partitions (groups of rows) of a distributed table, or its workers' replicas (complete copies) of
// the model. ShardContent describes the tensors of a file and streams their bytes directly from the
// tables or replicas, so it keeps nothing for each row. ShardFile writes such a stream in the
// background.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/average/replicas/replica.h"
#include "hemiola/core/state_fields.h"
#include "hemiola/core/worker_port.h"
#include "hemiola/io/safetensors.h"
#include "hemiola/storage/background.h"
#include "hemiola/storage/manifest.h"
#include "hemiola/table/table_set.h"

namespace hemiola {

// Receives consecutive chunks of data.
using Sink = Background::Sink;

// A hash of a replica's values, without the optimiser's state. It is an integer that a double
// represents exactly.
double hash_of_values(float* replica, const ReplicaLayout& layout);

// The tensors of a file. REQUIRES: no worker trains from the constructor until feed() has returned.
class ShardContent {
 public:
  // The rows of these partitions of a table, one partition after the other, so that a node which
  // loads a partition reads one range of each tensor:
  //
  //   keys             u32 [rows], or u64 for a sparse table
  //   values           f32 [rows, columns]
  //   state            f32 [rows, state columns], if there are any
  //   partition_rows   u32 [1024]  only for a sparse table: the rows of each partition in this file
  ShardContent(const TableSpec& spec, std::vector<PartitionView> partitions);
  // The partitions that this node owns.
  ShardContent(const TableSet& tables, TableId table)
      : ShardContent(tables.model_spec(table), tables.owned_partitions(table)) {}

  // The replicas of this node's workers, and the averaging scheme's state, whose fields `keep`
  // visits. W stands for a worker's number, and TABLE for a table's name:
  //
  //   worker.W.TABLE    f32 [rows, row length]  the optimiser's state is at the end of a row
  //   mean.TABLE        f32 [rows, columns]     on node 0: the mean of all replicas
  //   average.NAME      f32 [length]            residuals, momentum
  //
  // Scalar fields of the scheme are stored in the file's metadata as "average.NAME".
  //
  // If `alike` is set, all replicas have the same values, and workers other than the first store
  // only
  //
  //   state.W.TABLE     f32 [rows, state columns], if there are any
  //
  // The mean is omitted if it equals the first worker's values.
  ShardContent(const ReplicaSet& replicas, const std::function<void(StateFields&)>& keep,
               bool alike);

  // Takes a copy of everything, so that workers may train before feed().
  void detach();

  const std::vector<TensorInfo>& tensors() const { return tensors_; }
  const TextPairs& metadata() const { return metadata_; }

  uint64_t bytes() const;

  // For a table: the number of rows, and a checksum of their keys (an integer that a double
  // represents exactly). If the checksums of all nodes add up to key_sum_of_all(), then almost
  // certainly every row of a dense table is on exactly one node.
  uint32_t rows() const { return rows_; }
  double key_sum() const;
  static double key_sum_of_all(uint32_t rows);

  // Passes the bytes of all tensors to `sink`.
  void feed(const Sink& sink) const;

 private:
  using Feed = std::function<void(const Sink&)>;

  void add(std::string name, DType type, std::vector<uint64_t> shape, Feed feed);
  enum class Columns : uint8_t { all, values, state };
  void add_replica(const std::string& name, float* replica, const ReplicaLayout& layout,
                   Columns columns);

  std::vector<TensorInfo> tensors_;
  std::vector<Feed> feeds_;
  TextPairs metadata_;
  uint32_t rows_ = 0;
  std::shared_ptr<const std::vector<PartitionView>>
      partitions_;  // null for replicas or if detached
};

// Returns the content of this node's shard of each table, or an empty list in all workers but the
// node's first. Under the scheme `rotate` partitions move between nodes, so it waits until none is
// in transit, and returns nullopt if that never happens. All workers of the job call it, and `sum`
// adds over them.
using WorkerSum = std::function<std::vector<double>(std::vector<double>)>;
std::optional<std::vector<ShardContent>> tables_at_rest(const TableSet& tables, WorkerPort& port,
                                                        const WorkerSum& sum);

// Writes `content` to `path` in the background.
class ShardFile {
 public:
  ShardFile(std::string path, const FileStore& store) : path_(std::move(path)), store_(store) {}

  // Returns once the content has been copied into buffers. The background thread shares the
  // ownership of `file`.
  static void send(const std::shared_ptr<ShardFile>& file, const ShardContent& content,
                   Background& background);

  // Post this to the background after send(): syncs the file and renames it to `path`. Throws
  // Error with the first failure.
  StoredFile finish();

 private:
  void open(const std::vector<TensorInfo>& tensors, const TextPairs& metadata);
  void write(std::span<const std::byte> bytes);

  const std::string path_;
  const FileStore& store_;
  std::unique_ptr<SafetensorsWriter> writer_;
  std::optional<Error> failure_;  // keeps the code, which tells a full disk from other failures
};

}  // namespace hemiola
