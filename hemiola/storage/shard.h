// Shards are the files that one node contributes to a saved model or a checkpoint. A shard holds
// either the replicas of the node's workers, which are complete copies of the model, or the node's
// part of a *table*. A table is a matrix of parameters whose rows are divided among the nodes in
// groups called *partitions*. Each row is identified by a *key*.
//
// ShardContent describes the tensors of a file and streams their bytes directly from the tables or
// replicas, so it needs no extra memory per row. ShardFile writes such a stream in the background.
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
// `layout` says where each row is in the replica.
double hash_of_values(float* replica, const ReplicaLayout& layout);

// The tensors of a file. REQUIRES: no worker trains between the call of the constructor and the
// return of feed() or detach().
class ShardContent {
 public:
  // The rows of these partitions of a table, one partition after the other, so that a node which
  // loads a partition reads one range of each tensor. The keys of a *dense* table are 0 to n - 1,
  // and those of a *sparse* table are any 64-bit numbers. `state` is the optimiser's state.
  //
  //   keys             u32 [rows], or u64 for a sparse table
  //   values           f32 [rows, columns]
  //   state            f32 [rows, state columns], if there are any
  //   partition_rows   u32 [1024]  only if sparse: this file's number of rows of each partition
  //
  // 1024 is the largest number of partitions that a table can have.
  ShardContent(const TableSpec& spec, std::vector<PartitionView> partitions);
  // The same for the partitions that this node owns. `tables` has this node's part of each table.
  ShardContent(const TableSet& tables, TableId table)
      : ShardContent(tables.model_spec(table), tables.owned_partitions(table)) {}

  // The replicas of this node's workers, and the state of the *scheme*, which is the method by
  // which replicas are averaged. `keep` lists that state: it must pass each field to a method of
  // its argument. W stands for a worker's number in the whole job, so worker 0 is on node 0. TABLE
  // stands for the name of one of the model's matrices:
  //
  //   worker.W.TABLE    f32 [rows, columns + state columns]  each row's values, then its state
  //   mean.TABLE        f32 [rows, columns]     on node 0: the mean of all replicas
  //   average.NAME      f32 [length]            a field of the scheme, such as its momentum
  //
  // Scalar fields of the scheme are stored in the file's metadata as "average.NAME".
  //
  // If `replicas_are_equal` is set, all replicas have the same values, and workers other than
  // worker 0 store only
  //
  //   state.W.TABLE     f32 [rows, state columns], if there are any
  //
  // The mean is omitted if it equals the values of worker 0. If the workers of each node share one
  // replica (ReplicaSet::shared()), only that of worker 0 is stored.
  ShardContent(const ReplicaSet& replicas, const std::function<void(StateFields&)>& keep,
               bool replicas_are_equal);

  // Copies all data, so that workers may continue training before feed() is called.
  void detach();

  const std::vector<TensorInfo>& tensors() const { return tensors_; }
  const TextPairs& metadata() const { return metadata_; }

  uint64_t bytes() const;

  // For a table: the number of rows, and a checksum of their keys (an integer that a double
  // represents exactly). If the checksums of all nodes add up to key_sum_of_all() for the number of
  // rows of a dense table, then almost certainly each of its rows is on exactly one node. key_sum()
  // must not be called after detach().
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
  std::vector<Feed> feeds_;  // called in order, they produce the bytes of all tensors
  TextPairs metadata_;
  uint32_t rows_ = 0;
  std::shared_ptr<const std::vector<PartitionView>>
      partitions_;  // null for replicas or if detached
};

// tables_at_rest() returns the content of this node's shard of each table to the node's
// lowest-numbered worker, and an empty list to the others. With the setting sync.scheme = "rotate",
// partitions move between nodes during training, so the function waits until none is in transit,
// and returns nullopt if that has not happened after about a minute. All workers of the job call
// it. `port` is the calling worker's interface to its node, and `sum` adds up a vector over all
// workers.
using WorkerSum = std::function<std::vector<double>(std::vector<double>)>;
std::optional<std::vector<ShardContent>> tables_at_rest(const TableSet& tables, WorkerPort& port,
                                                        const WorkerSum& sum);

// Writes `content` to `path` on a background thread (Background). `store` is the interface to the
// file system.
class ShardFile {
 public:
  ShardFile(std::string path, const FileStore& store) : path_(std::move(path)), store_(store) {}

  // Returns once the content has been copied into buffers. The background thread shares the
  // ownership of `file`.
  static void send(const std::shared_ptr<ShardFile>& file, const ShardContent& content,
                   Background& background);

  // Run this on the background thread after send(). It syncs the file and renames it to `path`.
  // Returns the file's name, size and checksum. Throws the first Error that occurred while the file
  // was created, written or renamed.
  StoredFile finish();

 private:
  void open(const std::vector<TensorInfo>& tensors, const TextPairs& metadata);
  void write(std::span<const std::byte> bytes);

  const std::string path_;
  const FileStore& store_;
  std::unique_ptr<SafetensorsWriter> writer_;
  std::optional<Error> failure_;  // its error code tells a full disk from other failures
};

}  // namespace hemiola
