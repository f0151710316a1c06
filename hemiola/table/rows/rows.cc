#include "hemiola/table/rows/rows.h"

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {

Copies::Copies(uint32_t keys, uint32_t row_length, bool long_rows)
    : length_(row_length),
      long_rows_(long_rows),
      slots_(keys),
      lasting_((size_t{keys} + 63) / 64),
      rows_(keys, row_stride(row_length)),
      bases_(keys * rows_.stride(), long_rows_),
      notes_(keys),
      unlinking_of_(keys) {}

uint32_t Copies::make(Key key) {
  if ((slots_[key.value].load(std::memory_order_relaxed) & kUnlinked) != 0) {
    const uint32_t slot = find_unlinked(key);
    unlinking_of_[slot] = 0;
    return slot;
  }
  const uint32_t slot = rows_.take();
  HEMIOLA_CHECK(slot + 1 < kMaxRows);
  notes_[slot].key = key;
  return slot;
}

void Copies::set_base(uint32_t slot, const float* row, const Bytes& message) {
  const size_t bytes = length_ * sizeof(float);
  const size_t at = reinterpret_cast<uintptr_t>(row) - reinterpret_cast<uintptr_t>(message.data());
  // A row must not keep a much larger message alive.
  if (long_rows_ && at < message.size() && 4 * bytes > message.size()) {
    forget_base(slot);
    in_messages_[slot] = message.slice(at, bytes);
    return;
  }
  vec().copy(own_base(slot), row, length_);
  if (long_rows_) in_messages_.erase(slot);
}

bool Copies::is_as_it_travelled(uint32_t slot) const {
  if (in_messages_.empty()) return false;
  const auto base = in_messages_.find(slot);
  return base != in_messages_.end() &&
         vec().equal(value(slot), reinterpret_cast<const float*>(base->second.data()), length_);
}

void Copies::copy_base(uint32_t slot) {
  const auto base = in_messages_.extract(slot);
  if (base) std::memcpy(own_base(slot), base.mapped().data(), base.mapped().size());
}

void Copies::forget_base(uint32_t slot) {
  if (!long_rows_ || in_messages_.erase(slot) != 0) return;
  bases_.release(slot * rows_.stride(), rows_.stride());
}

void Copies::publish(Key key, uint32_t slot, Clock tag, NodeId source) {
  notes_[slot].tag.store(tag.value, std::memory_order_release);
  notes_[slot].source.store(source.value + 1, std::memory_order_release);
  const uint32_t entry = (slot + 1) | (source != kNobody ? kKept : 0);
  if (slots_[key.value].load(std::memory_order_relaxed) != entry) {
    slots_[key.value].store(entry, std::memory_order_release);
  }
  set_lasting(key, source != kNobody);
}

void Copies::publish_owned(Key key, uint32_t slot) {
  forget_base(slot);
  notes_[slot].source.store(0, std::memory_order_relaxed);
  slots_[key.value].store((slot + 1) | kOwned, std::memory_order_release);
  set_lasting(key, true);
}

uint32_t Copies::unlink(Key key) {
  const uint32_t slot = find(key);
  HEMIOLA_CHECK(slot != kNone);
  set_lasting(key, false);
  slots_[key.value].store((slot + 1) | kUnlinked, std::memory_order_release);
  if (++unlinkings_ == 0) ++unlinkings_;
  return unlinking_of_[slot] = unlinkings_;
}

void Copies::release(Key key, uint32_t unlinking) {
  if (is_unlinked(key, unlinking)) drop(key);
}

void Copies::drop(Key key) {
  set_lasting(key, false);
  forget_base(find_unlinked(key));
  rows_.give_back(find_unlinked(key));
  slots_[key.value].store(0, std::memory_order_relaxed);
}

namespace {

bool is_direct(const TableOptions& options, const Place& place) {
  return place.nodes == 1 && (!options.staleness.strict || place.workers_per_node == 1);
}

bool is_latched(const TableOptions& options, const Place& place) {
  return options.exact && (place.nodes > 1 || place.workers_per_node > 1);
}

uint32_t copy_set_count(const TableOptions& options, const Place& place) {
  if (is_direct(options, place)) return 0;
  return options.staleness.strict ? place.workers_per_node : 1;
}

void validate(const TableOptions& options) {
  const TableSpec& spec = options.spec;
  if (spec.rows == 0 || spec.row_length == 0) {
    throw Error("table `" + spec.name + "` needs at least one row and one column");
  }
  if (options.placement.adapts() && options.staleness.strict) {
    throw Error("table `" + spec.name +
                "`: bsp strict needs placement static, since it adds "
                "updates in an order that is fixed by who owns a row; use bsp, or static");
  }
  if (spec.rows >= Copies::kMaxRows && options.placement.adapts()) {
    throw Error("table `" + spec.name + "` has too many rows for placement " +
                options.placement.name() + ": at most " + std::to_string(Copies::kMaxRows - 1) +
                "; use static");
  }
  if (spec.rows > UINT32_MAX - 2) {
    throw Error("table `" + spec.name + "` has too many rows: at most 4294967293 are possible");
  }
}

}  // namespace

Rows::Rows(TableOptions options, const Place& place, const Homes& homes, const Rows* before)
    : options_((validate(options), std::move(options))),
      self_(place.self),
      first_worker_(place.first_worker()),
      partition_(options_.spec.rows, place.nodes, row_stride(options_.spec.row_length), homes),
      float_form_(options_.spec.row_length),
      update_form_(options_.spec.row_length, options_.spec.values(), options_.coding),
      read_form_(options_.spec.row_length, options_.spec.values(), options_.coding.of_reads()),
      stride_(row_stride(options_.spec.row_length)),
      direct_(is_direct(options_, place)),
      adapts_(options_.placement.adapts() && place.nodes > 1),
      due_(options_.spec.rows / 64 + 1),
      latches_(std::make_unique<Latches>(is_latched(options_, place))) {
  const TableSpec& spec = options_.spec;
  const bool shares = homes.begun && before && before->adapts_ == adapts_ && !place.leaves();
  memory_ = shares ? before->memory_ : std::make_shared<Memory>();
  if (shares && adapts_) copy_sets_ = before->copy_sets_;
  if (!adapts_ && memory_->rows.size() == 0) {
    memory_->rows = Arena<float>(size_t{spec.rows} * stride_, place.nodes > 1);
  }
  if (memory_->changed.size() == 0) memory_->changed = Arena<uint64_t>(spec.rows / 64 + 1);
  if (!adapts_ && !homes.begun && !starts_as_zeros(options_.model())) {
    partition_.each_of(self_, [&](Key key) { options_.initialise(key, owned(key)); });
  }
  while (copy_sets_.size() < copy_set_count(options_, place)) {
    const bool long_rows = 1024 * sizeof(float) * spec.row_length >= options_.large_bytes;
    copy_sets_.push_back(std::make_shared<Copies>(spec.rows, spec.row_length, long_rows));
  }
  if (!adapts_ || homes.begun) return;
  partition_.each_of(self_, [&](Key key) {
    const uint32_t slot = row_slots().make(key);
    if (!starts_as_zeros(options_.model())) options_.initialise(key, row_slots().value(slot));
    row_slots().publish_owned(key, slot);
  });
}

}  // namespace hemiola
