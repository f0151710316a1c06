// Turns the updates of a node's workers into pushes.
//
// A change in place is sent as value minus base when the step ends or, under a lease, when the
// lease ends or write_back() is called. An update from Client::push() is applied to the copy, if
// any, and sent at once. It is instead treated as a change in place if the copy is leased, or if
// the table adds its updates and has lossy compression or a placement other than "static".
//
// Each copy lists the logged updates of its row for replay(). An evicted copy needs no such list,
// because a new pull reaches the owner after all earlier pushes.
#pragma once

#include <optional>
#include <vector>

#include "hemiola/codec/row_packer.h"
#include "hemiola/table/cache/owner_links.h"
#include "hemiola/table/context.h"
#include "hemiola/table/node_table.h"

namespace hemiola::table {

class UpdateSender {
 public:
  UpdateSender(Context& context, NodeTable& table, RowCache& cache, OwnerLinks& links);

  // The following calls collect records. Call finish() before any other message about these rows is
  // sent, and before control returns to the event loop.

  // The owners of a strict table order the following updates by their author.
  void set_author(WorkerId worker, Clock clock) { worker_ = worker, clock_ = clock; }
  void push(RemoteUpdates& updates);
  void mark_dirty(std::span<const uint32_t> slots);
  // At the end of a step: sends the changes of copies that are not leased, unless CachePolicy lets
  // them accumulate, which they do for at most 16 steps per worker.
  void send_due();
  // Sends the changes of copies that are not leased, without letting them accumulate.
  void send_unleased();
  // Sends the changes of all dirty copies, including the leased ones.
  void write_back();
  // Like write_back(), but without compression, and including the residuals.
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

  bool holds_changes() const { return !dirty_.empty() || !dirty_leases_.empty(); }
  // Applies this node's pushes after number `applied` to `row`.
  void replay(const CacheEntry& copy, uint64_t applied, float* row);

 private:
  // A push to which records are still being added, with its entry in the log.
  struct Draft {
    PushLog::Push* push = nullptr;
    Writer updates{0};
  };

  void push_through_cache(const RemoteUpdates& updates);
  void mark_dirty(uint32_t slot);
  // Once the list has about two entries per copy, removes duplicates and slots that do not belong.
  void compact(std::vector<uint32_t>& slots, bool (*belongs)(const CacheEntry&)) const;
  void send_change(uint32_t slot, bool exactly);
  // Compresses and sends `delta_`, which has already been added to the copy's base.
  void send_coded_delta(uint32_t slot);
  // Returns where the record's values are to be written. `copy` is nullptr if the row is not
  // cached.
  std::byte* add_record(NodeId owner, UpdateKind kind, Key key, CacheEntry* copy);
  void close(NodeId owner);  // sends the draft for this owner

  Context& context_;
  NodeTable& table_;
  RowCache& cache_;
  OwnerLinks& links_;
  const size_t keys_per_push_ = table_.keys_per_section();
  WorkerId worker_;
  Clock clock_;
  OptimizerStep step_;
  std::vector<Draft> drafts_;    // by owner
  std::vector<NodeId> drafted_;  // the owners that have a draft
  size_t expected_records_ = 0;  // per draft; an estimate for reserving memory
  Totals totals_;

  // Slots of dirty copies. These lists may have repetitions, and slots that are clean again.
  std::vector<uint32_t> dirty_;         // not leased
  std::vector<uint32_t> dirty_leases_;  // leased
  // Likewise, the slots of copies with a residual.
  std::vector<uint32_t> with_residuals_;
  // For send_due(): how often copies have been marked dirty since their changes were last sent, and
  // how many steps have ended since then.
  uint64_t uses_of_dirty_ = 0;
  uint32_t ticks_gathered_ = 0;

  RowPacker packer_;
  // Scratch space.
  std::vector<float> delta_;
  std::vector<std::byte> encoded_;
  std::vector<uint32_t> slots_;
  std::vector<RecordRef> missing_;  // the records that replay() has to apply
};

}  // namespace hemiola::table
