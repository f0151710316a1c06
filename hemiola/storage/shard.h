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
#include "hemiola/table/table_set.h"
#include "hemiola/transfer/snapshot.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/manifest.h"

namespace hemiola {

// It excludes the optimiser's state, and is an integer that a double represents exactly.
double hash_of_values(float* replica, const ReplicaLayout& layout);

// The tensors of a file. They borrow the rows, unless all have a PartitionView::frozen_copy.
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

  Part as_part(std::string name) const;
  uint64_t bytes() const;
  const std::string& table() const { return metadata_.at("table"); }

  // If the nodes' key_sum() add up to key_sum_of_all(), almost certainly each row of a dense table
  // is on exactly one node. The sums are exact integers.
  uint32_t rows() const { return rows_; }
  double key_sum() const;
  static double key_sum_of_all(uint32_t rows);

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
  std::shared_ptr<const std::vector<PartitionView>> partitions_;  // null for replicas
};

// tables_at_rest() is a collective that waits until no rotating partition is in transit. It returns
// the node's shards to its first worker and none to the others, or nullopt after about a minute.
using WorkerSum = std::function<std::vector<double>(std::vector<double>)>;
std::optional<std::vector<ShardContent>> tables_at_rest(const TableSet& tables, WorkerPort& port,
                                                        const WorkerSum& sum);

// One part for each table. A node without rows has none, and so needs no disk, unless it leads.
// Unless `epoch` is 0, it is in the names.
std::vector<Part> parts_of_tables(const std::vector<ShardContent>& shards, uint32_t rank,
                                  uint32_t epoch = 0);

}  // namespace hemiola
