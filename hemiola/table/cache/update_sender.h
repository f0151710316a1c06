// Turns the updates of a node's workers into pushes, which are messages to the nodes that own the
// updated rows. The rows belong to a *table*, a matrix of parameters that is spread over the nodes.
// This node has *copies* of these rows in a cache, each in a numbered *slot*.
//
// Updates come in two ways:
//
// - A worker changes a copy in place. The difference between the copy's value and its *base*, the
//   value before these changes, is sent when the worker's step ends. If this node holds the row's
//   *lease*, the right to change it without telling the owner, the changes wait until the lease
//   ends or write_back() is called.
// - A worker passes them explicitly with Client::push(). They are applied to the cached copy, if
//   there is one, and normally sent at once. In two cases an update of a cached copy is instead
//   sent later, like a change in place. One is that the copy is leased. The other is that the table
//   applies updates by plain addition (RowFormat::adds()) and also does one of the following: it
//   uses lossy compression, leases rows, or copies some or all rows to every node.
//
// Every push is numbered and kept in a log. A row that arrives from its owner may lack this node's
// latest pushes, so each copy lists the logged updates of its row, and the missing ones are applied
// again. An evicted copy needs no such list, because a new request for the row reaches the owner
// after all earlier pushes.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

class UpdateSender {
 public:
  // `context` provides the means to send messages, and `table` is this node's part of the table.
  UpdateSender(Context& context, NodeTable& table, RowCache& cache);

  // The following calls collect records (updates of single rows), and finish() sends them. Call
  // finish() before any other message about these rows is sent, and before control returns to the
  // node's event loop.

  // Names the worker and the clock (its step number) of the following updates. Under the
  // bit-for-bit reproducible synchronisation scheme `bsp strict`, owners use them to apply updates
  // in a fixed order.
  void set_author(WorkerId worker, Clock clock) { worker_ = worker, clock_ = clock; }
  // Takes the explicit updates of Client::push() for rows that other nodes own.
  void push(const RemoteUpdates& updates);
  // Marks these copies as dirty, which means that a worker may have changed them in place.
  void mark_dirty(std::span<const uint32_t> slots);
  // At the end of a step: sends the changes of copies that are not leased, unless the table's
  // caching policy (CachePolicy) lets them accumulate. They are sent at the latest when the node's
  // workers together have ended 16 times as many steps as the node has workers.
  void send_due();
  // Sends the changes of copies that are not leased, without letting them accumulate.
  void send_unleased();
  // Sends the changes of all dirty copies, including the leased ones.
  void write_back();
  // Like write_back(), but without compression, and including what lossy compression has left out
  // of earlier sends.
  void write_back_exactly();
  // Like write_back_exactly(), but also sends the changes of copies that are not marked dirty yet,
  // because their workers were stopped in the middle of a step.
  void write_back_every_copy();
  // Sends one copy's changes without compression.
  void send_exactly(uint32_t slot);

  struct Totals {
    uint64_t rows = 0;
    uint64_t bytes = 0;
  };
  // Sends the collected records, and returns how much was sent since the last call.
  Totals finish();

  // Whether some copy may have changes that have not been sent.
  bool holds_changes() const { return !dirty_.empty() || !dirty_leases_.empty(); }
  // `row` holds values of the copy's row that include this node's pushes up to number `applied`.
  // This applies the later pushes to it.
  void replay(const CacheEntry& copy, uint64_t applied, float* row);

 private:
  // A push to which records are still being added, with its entry in the log.
  struct Draft {
    PushLog::Push* push = nullptr;
    Writer records{0};
  };

  void mark_dirty(uint32_t slot);
  // Keeps a list of slots from growing without limit. When it has more than about two entries per
  // cached copy, this removes duplicates and the slots for which `belongs` is false.
  void compact(std::vector<uint32_t>& slots, bool (*belongs)(const CacheEntry&)) const;
  void send_change(uint32_t slot, bool exactly);  // `exactly`: without compression
  // Sends the change in `delta_` with the table's lossy compression. The change has already been
  // added to the copy's base.
  void send_coded_delta(uint32_t slot);
  // Adds a record for row `key` to the owner's draft, and returns where its values are to be
  // written. `kind` says how the owner applies them, for example as a difference or as a gradient.
  // `copy` is nullptr if the row is not cached.
  std::byte* add_record(NodeId owner, UpdateKind kind, Key key, CacheEntry* copy);
  void close(NodeId owner);  // sends the draft for this owner

  Context& context_;
  NodeTable& table_;
  RowCache& cache_;
  WorkerId worker_;
  Clock clock_;
  OptimizerStep step_;           // the learning rate that is sent with gradients
  std::vector<Draft> drafts_;    // by owner
  std::vector<NodeId> drafted_;  // the owners that have a draft
  size_t expected_records_ = 0;  // per draft; an estimate for reserving memory
  Totals totals_;

  // Slots of dirty copies. These lists may have repetitions, and slots that are clean again.
  std::vector<uint32_t> dirty_;         // not leased
  std::vector<uint32_t> dirty_leases_;  // leased
  // Likewise, the slots of copies with a *residual*: what lossy compression has left out so far.
  std::vector<uint32_t> with_residuals_;
  // For send_due(): how often copies have been marked dirty since their changes were last sent, and
  // how many steps have ended since then.
  uint64_t uses_of_dirty_ = 0;
  uint32_t ticks_gathered_ = 0;

  RowPacker packer_;  // applies the lossy compression
  // Scratch space.
  std::vector<float> delta_;
  std::vector<std::byte> encoded_;
  std::vector<uint32_t> slots_;
  std::vector<RecordRef> missing_;  // the records that replay() has to apply
};

}  // namespace hemiola::table
