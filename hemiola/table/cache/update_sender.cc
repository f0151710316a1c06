#include "hemiola/table/cache/update_sender.h"

#include <algorithm>
#include <cmath>

#include "hemiola/core/finite.h"

namespace hemiola::table {
namespace {

// Changes accumulate until each dirty row has been used kUsesPerSend times on average, but for at
// most kMaxTicksGathered ticks, because training diverges if nodes do not see each other's changes.
constexpr uint64_t kUsesPerSend = 8;
constexpr uint32_t kMaxTicksGathered = 16;
// Refreshing a copy rounds its unsent change, so the residual does not stay exactly the same.
constexpr float kResidualTolerance = 1.125F;

float largest_magnitude(std::span<const float> values) {
  float largest = 0;
  for (const float value : values) largest = std::max(largest, std::abs(value));
  return largest;
}

// A node lacks the changes that all other nodes are accumulating, so the sum of their ticks is
// limited too.
constexpr uint32_t kMaxTicksMissed = 48;

uint32_t max_ticks_gathered(const Place& place) {
  const uint32_t other_nodes = std::max(place.nodes, 2U) - 1;
  return std::min(kMaxTicksGathered, kMaxTicksMissed / other_nodes) * place.workers_per_node;
}

}  // namespace

UpdateSender::UpdateSender(Context& context, NodeTable& table, RowCache& cache, OwnerLinks& links)
    : context_(context),
      table_(table),
      cache_(cache),
      links_(links),
      drafts_(context.place.nodes),
      delta_(table.format.length()),
      encoded_(std::max(table.format.float_form().bytes(),
                        table.format.form_of(UpdateKind::coded_delta).bytes())) {}

void UpdateSender::push(RemoteUpdates& updates) {
  const RowFormat& format = table_.format;
  // The worker has checked the gradients for an optimizer.
  if (table_.options.spec.optimizer.adds())
    require_finite({updates.update(0, 0), updates.values.size() / sizeof(float)});
  if (!table_.policy.bypasses_cache()) return push_through_cache(updates);
  PushLog::Push& push = table_.log.append({.kind = format.pushed_kind(), .step = updates.step});
  push.keys = updates.keys;
  push.updates = updates.values;
  updates.number = push.head.number;
  links_.send_push(updates.owner, push);
}

void UpdateSender::push_through_cache(const RemoteUpdates& updates) {
  const RowFormat& format = table_.format;
  const UpdateKind kind = format.pushed_kind();
  // An update that is treated as a change in place can accumulate with others, and its rounding
  // error can be sent later.
  const bool prefers_in_place =
      format.adds() && (table_.options.placement.adapts() || table_.options.coding.lossy());
  step_ = updates.step;
  expected_records_ = updates.keys.size();
  // Only the event loop changes the copies of a table with an optimizer.
  Latches& latches = table_.row_latches();
  cache_.find(updates.keys, slots_);
  for (size_t i = 0; i < updates.keys.size(); ++i) {
    cache_.prefetch_ahead(slots_, i);
    const uint32_t slot = slots_[i];
    const float* const update = updates.update(i, format.pushed_length());
    CacheEntry* const copy = slot == RowCache::kNoSlot ? nullptr : &cache_.entry(slot);
    if (copy != nullptr && copy->has_value) {
      const LatchGuard guard(latches, cache_.value(slot));
      format.apply(kind, step_, cache_.value(slot), update);
      if (prefers_in_place || copy->state == CacheEntry::State::leased) {
        ++uses_of_dirty_;
        mark_dirty(slot);
        continue;
      }
      if (cache_.has_bases()) format.apply(kind, step_, cache_.base(slot), update);
    }
    std::memcpy(add_record(updates.owner, kind, updates.keys[i], copy), update,
                format.form_of(kind).bytes());
  }
}

void UpdateSender::mark_dirty(std::span<const uint32_t> slots) {
  uses_of_dirty_ += slots.size();
  for (const uint32_t slot : slots) mark_dirty(slot);
}

void UpdateSender::mark_dirty(uint32_t slot) {
  CacheEntry& copy = cache_.entry(slot);
  if (std::exchange(copy.dirty, true)) return;
  (copy.state == CacheEntry::State::leased ? dirty_leases_ : dirty_).push_back(slot);
  compact(dirty_leases_, [](const CacheEntry& listed) { return listed.dirty; });
}

void UpdateSender::compact(std::vector<uint32_t>& slots, bool (*belongs)(const CacheEntry&)) const {
  if (slots.size() <= 2 * cache_.size() + 64) return;
  std::ranges::sort(slots);
  slots.erase(std::ranges::unique(slots).begin(), slots.end());
  std::erase_if(slots, [&](uint32_t slot) { return !belongs(cache_.entry(slot)); });
}

void UpdateSender::send_due() {
  const bool gathers = table_.policy.gathers_changes() &&
                       ++ticks_gathered_ < max_ticks_gathered(context_.place) &&
                       uses_of_dirty_ < kUsesPerSend * (dirty_.size() + dirty_leases_.size());
  if (!gathers) send_unleased();
}

void UpdateSender::send_unleased() {
  expected_records_ = dirty_.size() / context_.place.nodes;
  for (size_t i = 0; i < dirty_.size(); ++i) {
    cache_.prefetch_ahead(dirty_, i);
    const CacheEntry& copy = cache_.entry(dirty_[i]);
    if (!copy.dirty) continue;
    if (copy.state == CacheEntry::State::leased) {
      dirty_leases_.push_back(dirty_[i]);
    } else {
      // A copy that is about to be dropped would send its rounding errors as floats anyway.
      send_change(dirty_[i], table_.options.placement.adapts() && !copy.is_subscribed());
    }
  }
  dirty_.clear();
  uses_of_dirty_ = ticks_gathered_ = 0;
}

void UpdateSender::write_back() {
  send_unleased();
  for (size_t i = 0; i < dirty_leases_.size(); ++i) {
    cache_.prefetch_ahead(dirty_leases_, i);
    if (cache_.entry(dirty_leases_[i]).dirty) send_change(dirty_leases_[i], false);
  }
  dirty_leases_.clear();
}

void UpdateSender::write_back_exactly() {
  for (std::vector<uint32_t>* slots : {&dirty_, &dirty_leases_, &with_residuals_}) {
    for (const uint32_t slot : *slots) {
      if (cache_.entry(slot).state != CacheEntry::State::free) send_exactly(slot);
    }
    slots->clear();
  }
}

void UpdateSender::write_back_every_copy() {
  for (uint32_t slot = 0; slot < cache_.slots(); ++slot) {
    if (cache_.entry(slot).state != CacheEntry::State::free) send_exactly(slot);
  }
}

void UpdateSender::send_exactly(uint32_t slot) {
  const CacheEntry& copy = cache_.entry(slot);
  const bool may_differ =
      copy.dirty || copy.residual > 0 || (table_.format.adds() && copy.has_value && copy.pins > 0);
  if (may_differ) send_change(slot, true);
}

void UpdateSender::send_change(uint32_t slot, bool exactly) {
  const RowFormat& format = table_.format;
  CacheEntry& copy = cache_.entry(slot);
  copy.dirty = false;
  if (exactly) copy.residual = 0;
  {
    const LatchGuard guard(*table_.latches, cache_.value(slot));
    if (!vec().take_delta(cache_.value(slot), cache_.base(slot), delta_.data(), format.length()))
      return;
  }
  if (format.adds() && table_.options.coding.lossy() && !exactly) return send_coded_delta(slot);
  const UpdateKind kind = format.adds() ? UpdateKind::delta : UpdateKind::write_back;
  if (kind == UpdateKind::write_back) {
    std::copy(cache_.base(slot) + format.values(), cache_.base(slot) + format.length(),
              delta_.begin() + format.values());
  }
  packer_.put(format.float_form(), delta_.data(), add_record(copy.owner, kind, copy.key, &copy));
}

void UpdateSender::send_coded_delta(uint32_t slot) {
  CacheEntry& copy = cache_.entry(slot);
  float* const base = cache_.base(slot);
  require_finite(delta_);
  // Another worker's step has often sent the changes already. What is left then is the rounding
  // error, which is not worth a record of its own.
  if (largest_magnitude(delta_) <= kResidualTolerance * copy.residual) {
    for (size_t column = 0; column < delta_.size(); ++column) base[column] -= delta_[column];
    return;
  }
  const RowForm& form = table_.format.form_of(UpdateKind::coded_delta);
  const bool has_change = packer_.put_change(form, delta_.data(), base, encoded_.data());
  const float* const sent = packer_.get(form, encoded_.data());
  for (size_t column = 0; column < delta_.size(); ++column) delta_[column] -= sent[column];
  if (std::exchange(copy.residual, largest_magnitude(delta_)) == 0) {
    with_residuals_.push_back(slot);
    compact(with_residuals_, [](const CacheEntry& listed) { return listed.residual > 0; });
  }
  if (table_.options.sabotage == Sabotage::residual_forgotten) {
    vec().copy(base, cache_.value(slot), delta_.size());
  }
  if (!has_change) return;
  std::memcpy(add_record(copy.owner, UpdateKind::coded_delta, copy.key, &copy), encoded_.data(),
              form.bytes());
}

std::byte* UpdateSender::add_record(NodeId owner, UpdateKind kind, Key key, CacheEntry* copy) {
  const size_t bytes = table_.format.form_of(kind).bytes();
  Draft& draft = drafts_[owner.value];
  if (draft.push && (draft.push->head.kind != kind || draft.push->keys.size() == keys_per_push_))
    close(owner);
  if (draft.push == nullptr) {
    const size_t expected = std::min(expected_records_ * 9 / 8 + 4, keys_per_push_);
    draft.push =
        &table_.log.append({.kind = kind, .clock = clock_, .worker = worker_, .step = step_});
    draft.push->previous.reserve(expected);
    draft.push->keys.reserve(expected);
    draft.updates = Writer(expected * bytes);
    drafted_.push_back(owner);
  }
  std::vector<RecordRef>& previous = draft.push->previous;
  const RecordRef added{draft.push->head.number, static_cast<uint32_t>(previous.size())};
  previous.push_back(copy ? std::exchange(copy->last_push, added) : RecordRef{});
  ++totals_.rows;
  draft.push->keys.push_back(key);
  return draft.updates.skip(bytes);
}

void UpdateSender::close(NodeId owner) {
  Draft& draft = drafts_[owner.value];
  if (draft.push == nullptr) return;
  PushLog::Push& push = *std::exchange(draft.push, nullptr);
  push.updates = std::move(draft.updates).take();
  totals_.bytes += links_.send_push(owner, push);
}

UpdateSender::Totals UpdateSender::finish() {
  for (const NodeId owner : drafted_) close(owner);
  drafted_.clear();
  expected_records_ = 0;
  return std::exchange(totals_, {});
}

void UpdateSender::replay(const CacheEntry& copy, uint64_t applied, float* row) {
  missing_.clear();
  for (RecordRef ref = copy.last_push; ref.push > applied;) {
    const PushLog::Push* const push = table_.log.find(ref.push);
    if (push == nullptr) break;
    missing_.push_back(ref);
    ref = push->previous[ref.index];
  }
  const RowFormat& format = table_.format;
  for (auto ref = missing_.rbegin(); ref != missing_.rend(); ++ref) {
    const PushLog::Push& push = *table_.log.find(ref->push);
    const RowForm& form = format.form_of(push.head.kind);
    const std::byte* const update = push.updates.data() + ref->index * form.bytes();
    format.apply(push.head.kind, push.head.step, row, packer_.get(form, update));
  }
}

}  // namespace hemiola::table
