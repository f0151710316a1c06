// The calls that a Client posts to the TableStateMachine. Fields marked "out" are their results.
//
// The state machine empties a call's lists of updates when it has dealt with them. If the
// membership changes first, the Client moves the rest into the TableSet, so no update is lost.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/cache/intents.h"
#include "hemiola/table/store/partition.h"
#include "hemiola/table/store/row_format.h"

namespace hemiola::table {

// A pull from one owner that bypasses the cache. It may outlive the step that made it.
struct RowRequest {
  TableId table;
  NodeId owner;
  Clock needed;
  std::vector<Key> keys;
  // The event loop writes the following, and leaves them to the worker by setting `is_answered`.
  MutableBytes rows{0};
  Clock complete;  // as in RowsHead
  uint64_t applied = 0;
  std::atomic<bool> is_answered{false};
};

struct TableCall : Call {
  enum class Operation : uint8_t {
    fetch,
    push,
    intend,
    tick,
    barrier,
    safe_point,
    release,
    expire,
    reserve
  };
  explicit TableCall(Operation o) : Call(StateMachineId::table), operation(o) {}

  Operation operation;
  Clock clock;                    // of the worker
  NodeId waited_for{UINT32_MAX};  // out: the node that the call waited for, for statistics
  // Sent first, whatever the operation.
  std::vector<std::shared_ptr<RowRequest>> requests;
};

struct KeyBatch;

// A pull may subscribe to rows, which creates them. A look-up takes only temporary copies, and so
// never creates a row of a sparse table.
enum class ReadKind : uint8_t { pull, lookup };

// Done when the worker can use the rows.
struct FetchCall : TableCall {
  FetchCall() : TableCall(Operation::fetch) {}

  TableId table;
  Clock needed;  // the rows must contain all updates of earlier clocks
  Access access = Access::read;
  ReadKind kind = ReadKind::pull;
  std::vector<Key> keys;  // rows to cache, or the partitions of a rotated table
  // Rows of this node whose leases must end before the call is done.
  std::vector<Key> leased_out;
  // If the table bypasses the cache, the call only waits for these, and `keys` serves measurements.
  std::vector<const RowRequest*> awaited;
  // Fetches from other tables. They are not posted, but handled with this call, so that their
  // requests share frames. This call is done when all are.
  std::vector<FetchCall*> companions;
  // The keys as the program passed them, only for measurements. It may be null.
  const KeyBatch* requested = nullptr;

  // Out, for each of `keys`: the row, and its slot in the cache, which is pinned.
  std::vector<float*> rows;
  std::vector<uint32_t> slots;
  size_t fetched = 0;  // in a rotated table: how many partitions were not on this node
  size_t missing = 0;  // how many rows or partitions the call still waits for
};

// Updates of rows that one other node owns; each key at most once.
struct RemoteUpdates {
  const float* update(size_t i, size_t length) const {
    return reinterpret_cast<const float*>(values.data()) + i * length;
  }

  NodeId owner;
  std::vector<Key> keys;
  Bytes values;
  OptimizerStep step;
  // Out, if the table bypasses the cache: PushHead::number, once the updates have been sent.
  std::atomic<uint64_t> number{UINT64_MAX};
};

struct TablePush {
  bool empty() const { return remote.empty() && owned.empty(); }

  TableId table;
  std::vector<std::shared_ptr<RemoteUpdates>> remote;
  std::vector<OwnedRow> owned;  // rows of this node that the worker has changed itself
};

// Done when the updates are in this node's copies and on their way to the owners. For backpressure,
// it also waits while too many pushes are not safe (Services::has_backlog).
struct PushCall : TableCall {
  PushCall() : TableCall(Operation::push) {}

  std::vector<TablePush> parts;  // at least one; some may be empty
};

// Done at once.
struct IntendCall : TableCall {
  IntendCall() : TableCall(Operation::intend) {}

  std::vector<Intent> intents;
};

// Releases the rotated partition of the worker's last such call, and reserves others. Done when one
// of the `wanted` partitions is granted, or at once if none is wanted.
struct ReserveCall : TableCall {
  ReserveCall() : TableCall(Operation::reserve) {}

  TableId table;
  std::span<const Key> wanted;
  std::optional<Key> granted;  // out
};

// Removes expired rows (owner/row_expiry.h). One call checks whole partitions until it has covered
// 16 MiB, so that the event loop can still send heartbeats. It is done at once.
struct ExpireCall : TableCall {
  ExpireCall() : TableCall(Operation::expire) {}

  TableId table;
  uint64_t step = 0;            // the job's step count, on which all workers have agreed
  uint32_t next_partition = 0;  // in and out: the first one that has not been checked
};

// The rows of one table that a worker has accessed through pointers, which it will no longer use.
struct RowUses {
  std::vector<OwnedRow> owned;    // rows of this node that it may have changed
  std::vector<uint32_t> written;  // pinned slots of the cache that it may have changed
  std::vector<uint32_t> read;     // other pinned slots
  uint64_t sent_rows = 0;         // out: how many rows' changes were sent to their owners
  uint64_t sent_bytes = 0;        // out: their size
};

// Hands the worker's changes to the state machine, which then acts according to `operation`:
//
// tick:       The worker is at `clock` from now on. Done when its lead over the slowest worker is
//             within the staleness bound, and there is no backpressure (see PushCall).
// barrier:    Done when all workers have called it. All then continue at `clock`.
// safe_point: Sets the field `safe_point`. With `wait`, done when TableSet::safe_point reaches it.
// release:    Only hands over the changes. Done as soon as there is no backpressure.
struct FlushCall : TableCall {
  FlushCall() : TableCall(Operation::tick) {}

  std::vector<RowUses> uses;  // by table
  std::vector<Intent> intents;
  bool wait = false;
  uint64_t safe_point = 0;
  uint32_t barriers_before = 0;  // how many barriers were complete when the call arrived
};

}  // namespace hemiola::table
