// The rows of one table on one node: the only structure that workers and the loop thread share.
//
// Who may do what:
// - Any thread may read or change an owned row. A change takes the row's latch if the table is
//   exact and several threads write.
// - A copy has a value, which workers read and change, and a base: the value that its owner knows,
//   our sent batches included. value - base is still to be sent. Only the loop thread touches
//   bases, and only it makes, refreshes and drops copies.
// - A worker may use a pointer from find() until its next tick. So the loop first unlinks a copy,
//   and frees its slot only after every worker that could have found it has ticked (Copies::unlink,
//   Copies::release).
// - A read during another thread's change may mix old and new floats; no scheme promises more. The
//   vec kernels that touch rows are therefore exempt from the thread sanitizer.
#pragma once

#include <atomic>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "hemiola/core/memory/arena.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/core/memory/latches.h"
#include "hemiola/core/memory/row_pool.h"
#include "hemiola/table/rows/options.h"
#include "hemiola/table/rows/partition.h"

namespace hemiola {

[[gnu::always_inline]] inline void prefetch_row(const float* row, size_t floats) {
  for (size_t c = 0; c < std::min<size_t>(floats, 128); c += 16) __builtin_prefetch(row + c);
}

// The copies on a node. Its workers share them; under strict BSP each worker has its own. Costs 4
// bytes per key, and 16 bytes and two rows per copy.
class Copies {
  static constexpr uint32_t kOwned = uint32_t{1} << 31;
  static constexpr uint32_t kUnlinked = uint32_t{1} << 30;
  static constexpr uint32_t kKept = uint32_t{1} << 29;
  static constexpr uint32_t kSlot = kKept - 1;

 public:
  static constexpr uint32_t kNone = UINT32_MAX;
  static constexpr uint32_t kMaxRows = (uint32_t{1} << 29) - 1;

  // long_rows: see set_base().
  Copies(uint32_t keys, uint32_t row_length, bool long_rows = false);

  // Any thread. The slot of the key's row, or kNone.
  uint32_t find(Key key) const { return look(key).slot; }
  // This node owns the row. Only for tables that adapt.
  bool owns(Key key) const {
    return (slots_[key.value].load(std::memory_order_acquire) & kOwned) != 0;
  }
  // Slot and state in one load. kept: the owner keeps this copy fresh.
  struct Found {
    uint32_t slot = kNone;
    bool owned = false;
    bool kept = false;
  };
  Found look(Key key) const {
    const uint32_t entry = slots_[key.value].load(std::memory_order_acquire);
    if ((entry & kUnlinked) != 0) return {};
    return {(entry & kSlot) - 1, (entry & kOwned) != 0, (entry & kKept) != 0};
  }
  // For loops over many keys: the caller keeps the pointers in registers and reads entries itself.
  static bool is_owned(uint32_t entry) { return (entry & kOwned) != 0; }
  static bool lasts(uint32_t entry) { return (entry & (kOwned | kKept)) != 0; }
  struct SlotView {
    const std::atomic<uint32_t>* slots;
    float* rows;
    size_t stride;
    uint32_t entry(Key key) const { return slots[key.value].load(std::memory_order_acquire); }
    float* row(uint32_t entry) const { return rows + ((entry & kSlot) - 1) * stride; }
  };
  SlotView slot_view() const { return {slots_.data(), rows_.row(0), rows_.stride()}; }
  // The row is owned or kept. One bit per key, so that many look-ups stay in the nearest cache.
  bool lasts(Key key) const {
    const uint64_t word = lasting_[key.value / 64].load(std::memory_order_acquire);
    return (word >> (key.value % 64) & 1) != 0;
  }
  float* value(uint32_t slot) const { return rows_.row(slot); }
  // The copy holds every update of clocks below its tag.
  Clock tag(uint32_t slot) const { return Clock{notes_[slot].tag.load(std::memory_order_acquire)}; }
  // The owner that keeps the copy fresh: the copy is as complete as that owner's last round.
  // kNobody: only the tag counts.
  static constexpr NodeId kNobody{UINT32_MAX};
  NodeId source(uint32_t slot) const {
    return NodeId{notes_[slot].source.load(std::memory_order_acquire) - 1};
  }
  // Called at each place of a loop over keys: prefetches the slots of keys 16 places ahead and the
  // rows of keys 8 places ahead.
  static constexpr size_t kAhead = 8;
  [[gnu::always_inline]] void prefetch(std::span<const Key> keys, size_t at) const {
    if (at + 2 * kAhead < keys.size()) {
      __builtin_prefetch(&slots_[keys[at + 2 * kAhead].value]);
    }
    if (at + kAhead >= keys.size()) return;
    const uint32_t slot = slots_[keys[at + kAhead].value].load(std::memory_order_relaxed);
    if (slot == 0) return;
    prefetch_row(value((slot & kSlot) - 1), length_);
    if (is_owned(slot)) return;
    prefetch_row(own_base((slot & kSlot) - 1), length_);
    __builtin_prefetch(&notes_[(slot & kSlot) - 1]);
  }

  // Loop thread only.
  float* base(uint32_t slot) {
    if (!in_messages_.empty()) copy_base(slot);
    return own_base(slot);
  }
  // A long row that lies in `message` stays there until base() is called.
  void set_base(uint32_t slot, const float* row, const Bytes& message = {});
  // The base is still in its message, and the value equals it.
  bool is_as_it_travelled(uint32_t slot) const;
  // As find(), but also finds a copy that is unlinked and not yet released.
  uint32_t find_unlinked(Key key) const {
    return (slots_[key.value].load(std::memory_order_relaxed) & kSlot) - 1;
  }
  // Makes a slot for a key without one, with any values, or relinks its unlinked slot. Workers find
  // it after publish().
  uint32_t make(Key key);
  void publish(Key key, uint32_t slot, Clock tag, NodeId source = kNobody);
  // This node owns the row from now on; its base no longer counts.
  void publish_owned(Key key, uint32_t slot);
  // Returns the number of this unlinking. release() does nothing if the slot was relinked since.
  uint32_t unlink(Key key);
  void release(Key key, uint32_t unlinking);
  // Frees the slot at once. REQUIRES: no worker runs.
  void drop(Key key);
  // The slots that were ever used, and the last key of each.
  uint32_t slots() const { return rows_.made(); }
  Key key(uint32_t slot) const { return notes_[slot].key; }
  bool is_unlinked(Key key, uint32_t unlinking) const {
    const uint32_t entry = slots_[key.value].load(std::memory_order_relaxed);
    return (entry & kUnlinked) != 0 && unlinking_of_[(entry & kSlot) - 1] == unlinking;
  }

 private:
  float* own_base(uint32_t slot) const { return bases_.data() + slot * rows_.stride(); }
  void copy_base(uint32_t slot);
  void forget_base(uint32_t slot);
  // Only the loop thread writes.
  void set_lasting(Key key, bool lasts) {
    auto& word = lasting_[key.value / 64];
    const uint64_t bit = uint64_t{1} << (key.value % 64);
    const uint64_t was = word.load(std::memory_order_relaxed);
    word.store(lasts ? was | bit : was & ~bit, std::memory_order_release);
  }

  uint32_t length_;
  bool long_rows_;
  struct Note {
    std::atomic<int32_t> tag;
    std::atomic<uint32_t> source;  // node + 1
    Key key;
  };

  Arena<std::atomic<uint32_t>> slots_;    // per key: slot + 1 and the flags above; 0: none
  Arena<std::atomic<uint64_t>> lasting_;  // a bit per key: owned or kept
  RowPool rows_;                          // per slot: the value
  Arena<float> bases_;                    // per slot, used by copies only
  Arena<Note> notes_;                     // per slot
  Arena<uint32_t> unlinking_of_;          // per slot: the number of its last unlinking
  uint32_t unlinkings_ = 0;
  std::unordered_map<uint32_t, Bytes> in_messages_;  // by slot: bases of long rows
};

class Rows {
 public:
  // Fills the owned rows with their initial values, unless homes.begun. Then it shares the memory
  // of `before`, the rows of this node under the last membership, so what stays is not copied.
  Rows(TableOptions options, const Place& place, const Homes& homes = {},
       const Rows* before = nullptr);

  const TableOptions& options() const { return options_; }
  const Partition& partition() const { return partition_; }
  uint32_t row_length() const { return options_.spec.row_length; }
  // The form in which updates travel, packed or as floats, and that of fetched rows.
  const RowForm& update_form(bool packed) const { return packed ? update_form_ : float_form_; }
  const RowForm& read_form() const { return read_form_; }
  uint32_t stride() const { return stride_; }

  // If the table adapts, this may change at any time; else it depends on the key only.
  bool owns(Key key) const {
    return adapts_ ? copy_sets_[0]->owns(key) : partition_.owner(key) == self_;
  }
  // The placement is not static and there are other nodes.
  bool adapts() const { return adapts_; }
  // The slots of a table that adapts, for owned rows and copies alike.
  Copies& row_slots() const { return *copy_sets_[0]; }
  // The row if this node owns it and it is not due, else nullptr.
  float* if_owned(Key key) const {
    if (!adapts_) return owns(key) && !due(key) ? owned(key) : nullptr;
    const Copies::Found found = row_slots().look(key);
    return found.owned ? row_slots().value(found.slot) : nullptr;
  }
  // REQUIRES: the table does not adapt. Then a row has the same place on all nodes.
  float* owned(Key key) const { return memory_->rows.data() + size_t{key.value} * stride_; }
  float* base() const { return memory_->rows.data(); }
  // This node is the row's home, but has neither the row nor its owner's name yet
  // (table/survival/restore.h). Only the loop thread sets it.
  bool due(Key key) const {
    return any_due() &&
           (due_[key.value / 64].load(std::memory_order_acquire) >> (key.value % 64) & 1) != 0;
  }
  bool any_due() const { return dues_.load(std::memory_order_acquire) != 0; }
  // REQUIRES: it is a change.
  void set_due(Key key, bool due) {
    auto& word = due_[key.value / 64];
    word.store(word ^ uint64_t{1} << (key.value % 64), std::memory_order_release);
    dues_.store(due ? dues_ + 1 : dues_ - 1, std::memory_order_release);
  }
  // The generation has ended. The row_slots() of a table that adapts live on.
  void free_copies() { copy_sets_.resize(adapts_ ? 1 : 0); }
  bool shares_memory_with(const Rows& other) const { return memory_ == other.memory_; }
  // This node owned these neighbours, and no longer does.
  void release(Key first, uint32_t count) const {
    memory_->rows.release(size_t{first.value} * stride_, size_t{count} * stride_);
  }

  // With backups: the row may have another value than initially.
  void set_changed(Key key) const {
    memory_->changed[key.value / 64] |= uint64_t{1} << (key.value % 64);
  }
  bool was_changed(Key key) const {
    return (memory_->changed[key.value / 64] >> (key.value % 64) & 1) != 0;
  }

  // Workers use the row where it lies for good: it does not move, and they need no copy of it.
  bool at_home(Key key) const {
    return !adapts_ && !options_.staleness.strict && owns(key) && !due(key);
  }

  // Every row is here and no copies are needed: kernels may index base() themselves.
  bool direct() const { return direct_; }

  // The copies that a local worker reads; strict tables have a set for each worker.
  Copies& copies(WorkerId worker) const {
    return *copy_sets_[options_.staleness.strict ? worker.value - first_worker_.value : 0];
  }
  uint32_t copy_sets() const { return static_cast<uint32_t>(copy_sets_.size()); }
  Copies& copy_set(uint32_t index) const { return *copy_sets_[index]; }

  Latches& latches() const { return *latches_; }

  // Calls f(key) for each copy that the workers of this node share. Loop thread only.
  template <class F>
  void for_each_copy(F&& f) const {
    for (uint32_t k = 0; !direct_ && k < partition_.rows(); ++k) {
      const bool here = copy_set(0).find_unlinked(Key{k}) != Copies::kNone;
      if (here && !copy_set(0).owns(Key{k})) f(Key{k});
    }
  }

  // Calls f(key, row) for the rows that this node owns. REQUIRES: nothing moves meanwhile.
  template <class F>
  void for_each_owned(F&& f) const {
    for (uint32_t k = 0; k < partition_.rows(); ++k) {
      if (const float* row = if_owned(Key{k})) f(Key{k}, row);
    }
  }

 private:
  TableOptions options_;
  NodeId self_;
  WorkerId first_worker_;
  Partition partition_;
  RowForm float_form_, update_form_, read_form_;
  uint32_t stride_;
  bool direct_;
  bool adapts_;
  std::atomic<uint32_t> dues_{0};
  Arena<std::atomic<uint64_t>> due_;  // a bit per row
  // Has a place for each row, but only owned rows cost memory.
  struct Memory {
    Arena<float> rows;
    Arena<uint64_t> changed;  // a bit per row
  };
  std::shared_ptr<Memory> memory_;
  std::vector<std::shared_ptr<Copies>> copy_sets_;
  std::unique_ptr<Latches> latches_;
};

}  // namespace hemiola
