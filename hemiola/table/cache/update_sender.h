// Turns the updates of a node's workers into pushes, which are messages to the nodes that own the
// updated rows of parameters. The node has *copies* of these rows in a cache, each in a numbered
// *slot*.
//
// Updates come in two ways. Client::push() passes them explicitly, and they are sent at once and
// also applied to the cached copy. Or workers change a copy in place, and the difference between
// its value and its base, the value before these changes, is sent when their step ends. If this
// node holds the row's *lease*, the right to change it without telling the owner, the changes wait
// until the lease ends or write_back() is called.
//
// Every push is logged. A row that arrives from its owner may lack this node's latest pushes, so
// each copy lists the logged updates of its row, and the missing ones are applied again. An evicted
// copy needs no such list, because a new request for the row reaches the owner after all earlier
// pushes.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

class UpdateSender {
 public:
  UpdateSender(Context& context, NodeTable& table, RowCache& cache);

  // The following calls collect records (updates of single rows), and finish() sends them. Call it
  // before any other message about these rows is sent, and before the state machine returns from
  // the current event.

  // Names the worker and the clock (its step number) of the following updates. Under `bsp strict`,
  // the reproducible mode, owners apply updates in that order.
  void set_author(WorkerId worker, Clock clock) { worker_ = worker, clock_ = clock; }
  void push(const RemoteUpdates& updates);
  // Marks these copies as dirty, which means that a worker may have changed them in place.
  void mark_dirty(std::span<const uint32_t> slots);
  // At the end of a step: sends the changes of copies that are not leased, unless the CachePolicy
  // lets them accumulate for a few more steps.
  void send_due();
  // Sends the changes of copies that are not leased, without letting them accumulate.
  void send_unleased();
  // Sends the changes of all dirty copies.
  void write_back();
  // Like write_back(), but without compression, and including what lossy compression has left out
  // of earlier sends.
  void write_back_exactly();
  // In addition sends the changes of copies that are not marked dirty yet, because their workers
  // were stopped in the middle of a step.
  void write_back_every_copy();
  // Sends one copy's changes without compression.
  void send_exactly(uint32_t slot);

  struct Totals {
    uint64_t rows = 0;
    uint64_t bytes = 0;
  };
  // Returns what was sent since the last call.
  Totals finish();

  bool holds_changes() const { return !dirty_.empty() || !dirty_leases_.empty(); }
  // Applies to `row` our pushes of this copy's row that are later than push number `applied`.
  void replay(const CacheEntry& copy, uint64_t applied, float* row);

 private:
  // A push that is being written.
  struct Draft {
    PushLog::Push* push = nullptr;
    Writer records{0};
  };

  void mark_dirty(uint32_t slot);
  // Keeps a list of slots from growing without limit. It keeps those for which `belongs` is true.
  void compact(std::vector<uint32_t>& slots, bool (*belongs)(const CacheEntry&)) const;
  void send_change(uint32_t slot, bool exactly);
  // Sends `delta_`, which has been added to the copy's base, in the table's lossy coding.
  void send_coded_delta(uint32_t slot);
  // Returns where the update of a new record is to be written. `copy` may be nullptr.
  std::byte* add_record(NodeId owner, UpdateKind kind, Key key, CacheEntry* copy);
  void close(NodeId owner);  // sends the draft for this owner

  Context& context_;
  NodeTable& table_;
  RowCache& cache_;
  WorkerId worker_;
  Clock clock_;
  OptimizerStep step_;
  std::vector<Draft> drafts_;    // by owner
  std::vector<NodeId> drafted_;  // the owners that have a draft
  size_t expected_records_ = 0;  // in each draft
  Totals totals_;

  // Slots of dirty copies. These lists may have repetitions, and slots that are clean again.
  std::vector<uint32_t> dirty_;
  std::vector<uint32_t> dirty_leases_;
  std::vector<uint32_t> with_residuals_;  // the same for copies whose compression error is unsent
  // For send_due(): how often copies were marked dirty, and for how many steps changes have
  // accumulated.
  uint64_t uses_of_dirty_ = 0;
  uint32_t ticks_gathered_ = 0;

  RowPacker packer_;  // applies the lossy compression
  std::vector<float> delta_;
  std::vector<std::byte> encoded_;
  std::vector<uint32_t> slots_;
  std::vector<RecordRef> missing_;
};

}  // namespace hemiola::table
