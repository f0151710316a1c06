// An interface to parameter rows that come from outside the nodes' memory: from a checkpoint when a
// job resumes, or when a partition (a group of rows) was lost with all nodes that had it.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "hemiola/core/types.h"

namespace hemiola {

// A table is a matrix of parameters, and a key identifies one of its rows. This interface always
// uses the table ids and keys that the model has declared. Hemiola may split a table into several
// internal tables, which store each partition as a single row. The ids and keys of those internal
// tables never appear here. TableSet::model_table_of() converts such an internal id to the model's.
class RowSource {
 public:
  using Visit = std::function<void(Key, std::span<const float> row)>;

  virtual ~RowSource() = default;

  // The number of the newest source (checkpoint) that this node has. Later sources have higher
  // numbers, and 0 means none.
  virtual uint32_t newest() { return 0; }
  // Does the next piece of the slow work of open(), such as verifying a checkpoint's checksums, so
  // that the caller can send heartbeats between calls. Returns true when none of that work is left.
  virtual bool prepare(uint32_t /*number*/) { return true; }
  // Opens source `number`. The caller passes the highest newest() of all nodes, so that all nodes
  // use the same source. Returns its name for log messages ("the checkpoint of epoch 3"). An empty
  // name means that there is no source, and then no rows are asked for.
  virtual std::string open(uint32_t number) = 0;
  // For a dense table, whose keys are 0 to n - 1: copies the row with this key into `row`. Returns
  // false if the source lacks the row, which then has its initial value.
  virtual bool fill(TableId table, Key key, std::span<float> row) = 0;
  // For a sparse table, whose keys are any 64-bit numbers: visits each row of one partition
  // (store/partitioning.h) once. The order must be the same on all nodes, because the node that
  // keeps a backup of a partition must store the rows in the same order as the node that owns it.
  virtual void each_in_partition(TableId table, uint32_t partition, const Visit& visit) = 0;
  // No more rows will be asked for.
  virtual void close() {}
};

}  // namespace hemiola
