// The part of a Client that handles one table. It runs in the worker's thread, and does as much as
// it can without the event loop. Client has already checked the keys and the buffer sizes.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/access/call_poster.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/store/key_batch.h"

namespace hemiola::table {

struct ReadTime {
  Clock clock;
  Clock needed;  // rows must contain all updates that were made at clocks below this one
};

class TableAccess {
 public:
  virtual ~TableAccess() = default;

  // Both return nullptr if all rows have been written to `out`. Otherwise they return a call that
  // must be done before continue_pull(), so that the worker can wait for several tables at once.
  virtual FetchCall* begin_pull(ReadTime time, ReadKind kind, KeyBatch& batch, RowTargets out) = 0;
  virtual FetchCall* continue_pull() = 0;
  // Only prepare_push() waits or throws, and it changes no rows. push() then fills `report` with
  // what is left for the event loop. `report` is nullptr unless reports_pushes().
  virtual void prepare_push(ReadTime time, std::span<const Key> keys,
                            std::span<const float> updates) = 0;
  virtual void push(OptimizerStep step, TablePush* report) = 0;
  virtual bool reports_pushes() const = 0;
  virtual void rows(ReadTime time, std::span<const Key> keys, Access access,
                    std::span<float*> out) = 0;
  virtual void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) = 0;
  // Notes an intent for the clocks [first, last), and returns those of its keys that the event loop
  // has to know about.
  virtual std::vector<Key> announce(std::span<const Key> keys, Clock first, Clock last) = 0;
  // Called before intents are posted, and so in each tick.
  virtual void request_announced(ReadTime) {}
  // Ends the use of the pointers from rows(), and lists these rows in `uses`, which must be empty.
  virtual void release_rows(RowUses& uses) = 0;
  // Whether the event loop must be told when the worker releases its rows.
  virtual bool holds_rows() const = 0;

  KeyBatch& batch_of(std::span<const Key> keys) { return batcher_.batch_of(keys); }

 protected:
  KeyBatcher batcher_;
};

}  // namespace hemiola::table
