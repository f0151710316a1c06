// A worker uses the parameter server through a Client (client.h), and a TableAccess is the part of
// the Client that handles one table. It runs in the worker's thread, and does as much as it can
// without the node's event loop, the thread that communicates with other nodes. Its methods
// implement those of Client, which has already checked the keys and the buffer sizes of pulls and
// pushes.
//
// A table is a matrix of parameters whose rows are addressed by keys and spread over the nodes. A
// *pull* copies rows to the worker, and a *push* sends updates to them.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "hemiola/table/access/call_poster.h"
#include "hemiola/table/node_table.h"
#include "hemiola/table/store/distinct_keys.h"

namespace hemiola::table {

// The logical time of a read: the worker's clock (the number of steps that it has completed), and
// how fresh the staleness bound requires the rows to be.
struct ReadTime {
  Clock clock;
  Clock needed;  // rows must contain all updates that were made at clocks below this one
};

class TableAccess {
 public:
  virtual ~TableAccess() = default;

  // A pull does not itself wait for missing rows, so that the worker can wait for those of several
  // tables at once. (The subclass for tables whose partitions move between nodes, in
  // rotated_access.h, does wait.) begin_pull() and continue_pull() return nullptr if all rows have
  // been written to `out`. Otherwise they return a request for missing rows, which the event loop
  // must complete before continue_pull() is called. `kind` says whether the node may subscribe to
  // the rows, so that their owners send it later changes, or only reads their current values.
  virtual FetchCall* begin_pull(ReadTime time, ReadKind kind, std::span<const Key> keys,
                                RowTargets out) = 0;
  virtual FetchCall* continue_pull() = 0;
  // A push waits only in prepare_push(), which obtains any rows that the push needs on this node,
  // and changes no values. push() is then called with the same keys. It fills `report` for the
  // event loop with the updates that must go to other nodes, and with the rows of this node that it
  // has changed. `report` is nullptr unless reports_pushes(), which says whether pushes to this
  // table need the event loop at all. `step` has the current learning rate for the table's
  // optimizer.
  virtual void prepare_push(ReadTime time, std::span<const Key> keys) = 0;
  virtual void push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep step,
                    TablePush* report) = 0;
  virtual bool reports_pushes() const = 0;
  // Fills `out` with pointers to the rows, so that the worker can use them in place. `access` says
  // whether it only reads them or also changes them.
  virtual void rows(ReadTime time, std::span<const Key> keys, Access access,
                    std::span<float*> out) = 0;
  // Sets out[i] to 1 if the row of keys[i] can be used without waiting, and otherwise to 0. If the
  // node is set to keep copies of all rows and has room for them, every row counts as available,
  // even before its first fetch.
  virtual void is_available(ReadTime time, std::span<const Key> keys, std::span<uint8_t> out) = 0;
  // The worker has announced that it will use `keys` soon. Returns those that the event loop has to
  // know about, for example to prefetch them.
  virtual std::vector<Key> keys_to_announce(std::span<const Key> keys) = 0;
  // Ends the worker's use of the pointers from rows(), and moves the list of these rows into
  // `uses`, which must be empty. The list tells the event loop which rows may have changed.
  virtual void release_rows(RowUses& uses) = 0;
  // Whether the event loop must be told when the worker releases its rows.
  virtual bool holds_rows() const = 0;

  // A helper that finds the duplicates in a list of keys.
  DistinctKeys& distinct_keys() { return distinct_; }

 protected:
  DistinctKeys distinct_;
};

}  // namespace hemiola::table
