// An interface to rows from a checkpoint, for when a job resumes or a partition is lost.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "hemiola/core/types.h"

namespace hemiola {

// Table ids and keys are those that the model has declared, never those of rotated tables (see
// TableSet::model_table_of()).
class RowSource {
 public:
  using Visit = std::function<void(Key, std::span<const float> row)>;

  virtual ~RowSource() = default;

  // This node's newest checkpoint. Later ones have higher numbers, and 0 means none.
  virtual uint32_t newest() { return 0; }
  // Does the next piece of the slow work of open(), such as verifying a checkpoint's checksums, so
  // that the caller can send heartbeats between calls. Returns true when none of that work is left.
  virtual bool prepare(uint32_t /*number*/) { return true; }
  // `number` is the highest newest() of all nodes. Returns a name for log messages ("the checkpoint
  // of epoch 3"). An empty name means that there is no source, and then no rows are asked for.
  virtual std::string open(uint32_t number) = 0;
  // For a dense table. Returns false if the source lacks the row, which then has its initial value.
  virtual bool fill(TableId table, Key key, std::span<float> row) = 0;
  // For a sparse table. The order must be the same on all nodes, because a backup must store the
  // rows in the same order as the owner.
  virtual void each_in_partition(TableId table, uint32_t partition, const Visit& visit) = 0;
  // See PushCounts::entries().
  virtual std::vector<uint64_t> push_counts(TableId, uint32_t /*partition*/) { return {}; }
  virtual void close() {}
};

}  // namespace hemiola
