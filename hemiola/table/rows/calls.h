// What a worker asks of its node's table state machine. Filled by table/client, answered by
// table/machine.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/state_machine.h"
#include "hemiola/core/types.h"
#include "hemiola/table/rows/intents.h"

namespace hemiola {

enum class TableOp : uint8_t { fetch, push, intend, tick, barrier, secure, await_rows };

struct TableCall : Call {
  explicit TableCall(TableOp o) : Call(StateMachineId::table), op(o) {}
  TableOp op;
  // Out: the node whose answer ended the wait, the one that was waited for longest.
  NodeId waited_for{UINT32_MAX};
};

// Fetches copies for the calling worker that have all updates up to and including clock `needed`.
struct FetchCall : TableCall {
  FetchCall() : TableCall(TableOp::fetch) {}
  TableId table;
  Clock needed;
  std::vector<Key> keys;
  bool open = false;  // used by the machine: rows are still missing
};

// Adds to rows of which this node has no copy. Done when the updates are sent and no owner is too
// far behind with earlier ones.
struct PushCall : TableCall {
  PushCall() : TableCall(TableOp::push) {}
  TableId table;
  Clock clock;
  std::vector<Key> keys;
  std::vector<float> deltas;  // row after row
};

// The rows that a worker may have changed since its last tick; each key at most once.
struct DirtyKeys {
  TableId table;
  std::vector<Key> keys;
  bool whole = false;       // send exact floats, whatever the table's coding
  uint64_t sent_bytes = 0;  // out: size of the batches that carried the changes
};

// Announces rows that the worker will use; done at once.
struct IntendCall : TableCall {
  IntendCall() : TableCall(TableOp::intend) {}
  Clock clock;  // the worker's own
  std::vector<Intent> intents;
};

// Ends a worker's clock and sends its changes. Done when the slowest worker is near enough for this
// one to start `clock`.
struct TickCall : TableCall {
  TickCall() : TableCall(TableOp::tick) {}
  Clock clock;
  // How many rows had been evicted (TableSet::unlinkings) at a moment when the worker held no
  // pointers. The memory of those rows may be used again once all workers have said so.
  uint64_t unlinkings = 0;
  std::vector<DirtyKeys> dirty;
  std::vector<Intent> intents;
};

// Done when all workers have called it and all changes are in. `clock`: in, the worker's; out, the
// one at which all continue.
struct BarrierCall : TableCall {
  BarrierCall() : TableCall(TableOp::barrier) {}
  Clock clock;
  std::vector<DirtyKeys> dirty;
};

// Makes all that this node has changed so far, `dirty` included, survive its failure. Out: `point`,
// a growing number; the changes are on two nodes once TableSet::safe_point has reached it. Done at
// once, or with `wait` only then.
struct SecureCall : TableCall {
  SecureCall() : TableCall(TableOp::secure) {}
  bool wait = false;
  uint64_t point = 0;
  Clock clock;
  std::vector<DirtyKeys> dirty;
};

}  // namespace hemiola
