// A *shard* is a file with one node's part of a table, or with its replicas, in a saved model or a
// checkpoint. Its bytes are streamed straight from the rows, which needs no extra memory per row.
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
#include "hemiola/storage/background.h"
#include "hemiola/table/table_set.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

using Sink = Background::Sink;

// It excludes the optimiser's state, and is an integer that a double represents exactly.
double hash_of_values(float* replica, const ReplicaLayout& layout);

// The tensors of a file. REQUIRES: no worker trains between the call of the constructor and the
// return of feed() or detach().
class ShardContent {
 public:
  // One partition follows the other, so that loading one reads a single range of each tensor:
  //
  //   keys             u32 [rows], or u64 for a sparse table
  //   values           f32 [rows, columns]
  //   state            f32 [rows, state columns], if the optimiser has any
  //   partition_rows   u32 [1024]  only if sparse: this file's number of rows of each partition
  //   push_counts, partition_push_counts   u64 and u32 [1024], likewise, if the views have any
  ShardContent(const TableSpec& spec, std::vector<PartitionView> partitions);
  // The same for the partitions that this node owns.
  ShardContent(const TableSet& tables, TableId table)
      : ShardContent(tables.model_spec(table), tables.owned_partitions(table)) {}

  // This node's replicas, and the scheme's state, whose fields `keep` lists. W is a WorkerId:
  //
  //   worker.W.TABLE    f32 [rows, columns + state columns]  each row's values, then its state
  //   state.W.TABLE     f32 [rows, state columns]  instead, for W > 0 if `replicas_are_equal`
  //   mean.TABLE        f32 [rows, columns]  on node 0, unless it equals the values of worker 0
  //   average.NAME      f32 [length]  a field of the scheme; scalars are in the file's metadata
  //
  // If ReplicaSet::shared(), only the replica of worker 0 is stored.
  ShardContent(const ReplicaSet& replicas, const std::function<void(StateFields&)>& keep,
               bool replicas_are_equal);

  // Copies all data, so that workers may continue training before feed() is called.
  void detach();
  // Whether they may do so anyway, because all partitions have a PartitionView::frozen_copy.
  bool is_frozen() const;

  const std::vector<TensorInfo>& tensors() const { return tensors_; }
  const TextPairs& metadata() const { return metadata_; }

  uint64_t bytes() const;

  // If the nodes' key_sum() add up to key_sum_of_all(), almost certainly each row of a dense table
  // is on exactly one node. The sums are exact integers. Do not call key_sum() after detach().
  uint32_t rows() const { return rows_; }
  double key_sum() const;
  static double key_sum_of_all(uint32_t rows);

  // Passes the bytes of all tensors to `sink`.
  void feed(const Sink& sink) const;

 private:
  using Feed = std::function<void(const Sink&)>;

  void add(std::string name, DType type, std::vector<uint64_t> shape, Feed feed);
  void add_sparse_parts();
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

// tables_at_rest() is a collective that waits until no rotating partition is in transit. It returns
// the node's shards to its first worker and none to the others, or nullopt after about a minute.
using WorkerSum = std::function<std::vector<double>(std::vector<double>)>;
std::optional<std::vector<ShardContent>> tables_at_rest(const TableSet& tables, WorkerPort& port,
                                                        const WorkerSum& sum);

// Writes a shard in the background.
class ShardFile {
 public:
  ShardFile(std::string path, const FileStore& store) : path_(std::move(path)), store_(store) {}

  // Returns once the content has been copied into buffers, or at once if it is frozen.
  static void send(const std::shared_ptr<ShardFile>& file, const ShardContent& content,
                   Background& background);

  // Run it on the background thread after send(). It syncs the file and renames it to `path`, or
  // throws the first Error that has occurred.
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
