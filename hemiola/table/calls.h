// The requests that a worker's Client (client.h) posts to the TableStateMachine, which runs the
// parameter server's protocol in the node's event loop. A worker's *clock* counts its steps.
//
// A *table* is a matrix of parameters whose rows are addressed by keys. Each row is stored by one
// node, its *owner*, and other nodes may cache it. A *pull* reads rows and a *push* updates them. A
// *partition* is a group of rows. In a *rotated* table, whole partitions move to the node that
// needs them.
//
// The state machine empties a call's lists of row updates when it has dealt with them. If the set
// of nodes changes first, the Client moves the remaining updates into the TableSet. That object
// holds the node's part of all tables and outlives the state machine, so no update is lost.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "hemiola/core/state_machine.h"
#include "hemiola/table/cache/intents.h"
#include "hemiola/table/store/partition.h"
#include "hemiola/table/store/row_format.h"

namespace hemiola::table {

// A Call is a worker's request to the event loop. Fields marked "out" are its results. A call is
// *done* when the event loop completes it, which lets the worker continue.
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
};

class DistinctKeys;

// A pull may subscribe to later changes of the rows that it fetches. The owner creates a subscribed
// row if it does not exist yet. A look-up takes only temporary copies, and so never creates a
// row of a sparse table, which is a table that stores only the rows that have been used.
enum class ReadKind : uint8_t { pull, lookup };

// Asks for rows that the worker cannot use yet, for example because they are not cached or are too
// stale. Done when it can use them.
struct FetchCall : TableCall {
  FetchCall() : TableCall(Operation::fetch) {}

  TableId table;
  Clock needed;                  // the rows must contain all updates of earlier clocks
  Access access = Access::read;  // whether the worker will also change the rows
  ReadKind kind = ReadKind::pull;
  std::vector<Key> keys;  // rows to cache, or the partitions of a rotated table
  // Rows of this node that another node has *leased*, which means that it may change them without
  // reporting each update. These leases must end before the call is done.
  std::vector<Key> leased_out;
  // Fetches from other tables, which are not posted as separate calls. They are handled together
  // with this call, so that their requests to one node share a network message, and this call is
  // done when all are.
  std::vector<FetchCall*> companions;
  // The list of keys as the training code passed it, in which keys may repeat. The pointer may be
  // null. The list serves only to measure which rows the workers wait for.
  const DistinctKeys* requested = nullptr;

  // Out, for each of `keys`: the row, and its slot (index) in the cache. The slot is *pinned*, that
  // is, protected from eviction while the worker holds a pointer to its row.
  std::vector<float*> rows;
  std::vector<uint32_t> slots;
  size_t fetched = 0;  // in a rotated table: how many partitions were not on this node
  size_t missing = 0;  // how many rows or partitions the call still waits for
};

// Updates of rows that other nodes own; each key at most once.
struct RemoteUpdates {
  std::vector<Key> keys;
  std::vector<float> values;  // the updates in the order of `keys`; may be longer than needed
  OptimizerStep step;         // the learning rate with which the optimizer applies them
};

// The part of a push that concerns one table.
struct TablePush {
  bool empty() const { return remote.keys.empty() && owned.empty(); }

  TableId table;
  RemoteUpdates remote;
  std::vector<OwnedRow> owned;  // rows of this node that the worker has changed itself
};

// Done when the updates have been applied to this node's cached copies and are on their way to the
// owners. For *backpressure*, it also waits while more than 24 MiB of the updates that this node
// has sent for one table are not yet known to be in the rows' backups or, without backups, to have
// been applied. Tables with bitwise reproducible training are exempt.
struct PushCall : TableCall {
  PushCall() : TableCall(Operation::push) {}

  std::vector<TablePush> parts;  // at least one; some may be empty
};

// Announces rows that the worker will use soon. Each Intent lists keys and a range of clocks
// (cache/intents.h). It is done at once.
struct IntendCall : TableCall {
  IntendCall() : TableCall(Operation::intend) {}

  std::vector<Intent> intents;
};

// Releases the rotated partition that the worker got from its last such call, and reserves others
// (rotation/reservations.h). Done when one of the `wanted` partitions is granted, that is, is on
// this node and is granted to no other worker, or at once if none is wanted.
struct ReserveCall : TableCall {
  ReserveCall() : TableCall(Operation::reserve) {}

  TableId table;
  std::span<const Key> wanted;
  std::optional<Key> granted;  // out
};

// Removes rows that have not been updated for the table's `expire_after` steps
// (owner/row_expiry.h). One call checks whole partitions until it has covered 16 MiB, so that the
// event loop can still send heartbeats. It is done at once.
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
// barrier:    Done when all workers of the job have called it. `clock` is then the one at which all
//             continue.
// safe_point: Sets the field `safe_point` to a sequence number for the changes so far. Once
//             TableSet::safe_point has reached it, they are in the backups (copies of the rows on a
//             second node). With `wait`, the call is done only then.
// release:    Only hands over the changes. Done as soon as there is no backpressure.
struct FlushCall : TableCall {
  FlushCall() : TableCall(Operation::tick) {}

  std::vector<RowUses> uses;    // by table
  std::vector<Intent> intents;  // as in IntendCall
  bool wait = false;
  uint64_t safe_point = 0;
  uint32_t barriers_before = 0;  // how many barriers were complete when the call arrived
};

}  // namespace hemiola::table
