#include "hemiola/table/access/rotated_access.h"

namespace hemiola::table {

RotatedAccess::RotatedAccess(NodeTable& table, CallPoster& calls, TableStats& stats)
    : table_(table), calls_(calls), stats_(stats) {
  fetch_.table = table.id;
}

void RotatedAccess::fetch(ReadTime time, const KeyBatch& batch, Access access) {
  fetch_.keys.assign(batch.keys.begin(), batch.keys.end());
  fetch_.access = access;
  holds_rows_ = true;
  calls_.post(fetch_, time.clock);
  calls_.wait(fetch_, table_.id, &TableStats::wait_rows);
  stats_.local_rows += batch.places.size() - fetch_.fetched;
  stats_.remote_rows += fetch_.fetched;
  stats_.missed_rows += fetch_.fetched;
}

void RotatedAccess::rows(ReadTime time, std::span<const Key> keys, Access access,
                         std::span<float*> out) {
  const KeyBatch& batch = batch_of(keys);
  fetch(time, batch, access);
  for (size_t i = 0; i < keys.size(); ++i) out[i] = fetch_.rows[batch.places[i]];
}

FetchCall* RotatedAccess::begin_pull(ReadTime time, ReadKind, KeyBatch& batch, RowTargets out) {
  fetch(time, batch, Access::read);
  for (size_t i = 0; i < batch.keys.size(); ++i) vec().copy(out[i], fetch_.rows[i], out.columns);
  return nullptr;
}

void RotatedAccess::prepare_push(ReadTime time, std::span<const Key> keys,
                                 std::span<const float> updates) {
  updates_ = updates;
  pointers_.resize(keys.size());
  rows(time, keys, Access::write, pointers_);
}

void RotatedAccess::push(OptimizerStep, TablePush*) {
  const size_t length = table_.format.length();
  for (size_t i = 0; i < pointers_.size(); ++i) {
    const LatchGuard guard(*table_.latches, pointers_[i]);
    vec().add(pointers_[i], &updates_[i * length], length);
  }
}

void RotatedAccess::is_available(ReadTime, std::span<const Key> keys, std::span<uint8_t> out) {
  const std::lock_guard guard(table_.rotated->mutex);
  for (size_t i = 0; i < keys.size(); ++i) out[i] = table_.rotated->all[keys[i].value].owned;
}

std::vector<Key> RotatedAccess::announce(std::span<const Key> keys, Clock, Clock) {
  const KeyBatch& batch = batch_of(keys);
  return {batch.keys.begin(), batch.keys.end()};
}

}  // namespace hemiola::table
