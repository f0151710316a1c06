// The part of a worker's Client that belongs to one table. It runs in the worker's thread, and does
// as much as it can without the node's event loop. Its methods are those of Client, with keys and
// lengths already checked.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/access/call_poster.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/store/distinct_keys.h"

namespace hemiola::table {

// When a worker reads.
struct ReadTime {
  Clock clock;
  Clock needed;  // rows must contain all updates of earlier clocks
};

class TableAccess {
 public:
  virtual ~TableAccess() = default;

  virtual void pull(ReadTime time, std::span<const Key> keys, std::span<float> out) = 0;
  virtual void push(ReadTime time, std::span<const Key> keys, std::span<const float> updates,
                    OptimizerStep step) = 0;
  virtual void rows(ReadTime time, std::span<const Key> keys, Access access,
                    std::span<float*> out) = 0;
  virtual void here(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) = 0;
  // The keys of an intent that the state machine has to know about.
  virtual std::vector<Key> keys_to_announce(std::span<const Key> keys) = 0;
  // Moves the record of the pointers that the worker has held into `uses`, which is empty.
  virtual void give_up_rows(RowUses& uses) = 0;
  virtual bool holds_rows() const = 0;

  DistinctKeys& distinct_keys() { return distinct_; }

 protected:
  DistinctKeys distinct_;
};

}  // namespace hemiola::table
