#include "hemiola/table/access/rotated_access.h"

namespace hemiola::table {

RotatedAccess::RotatedAccess(NodeTable& table, CallPoster& calls, TableStats& stats)
    : table_(table), calls_(calls), stats_(stats) {
  fetch_.table = table.id;
}

void RotatedAccess::rows(ReadTime time, std::span<const Key> keys, Access access,
                         std::span<float*> out) {
  distinct_.find(keys);
  fetch_.keys.assign(distinct_.keys().begin(), distinct_.keys().end());
  fetch_.access = access;
  holds_rows_ = true;
  calls_.post(fetch_, time.clock);
  calls_.wait(fetch_, table_.id, &TableStats::wait_rows);
  for (size_t i = 0; i < keys.size(); ++i) out[i] = fetch_.rows[distinct_.inverse_indices()[i]];
  stats_.local_rows += keys.size() - fetch_.fetched;
  stats_.remote_rows += fetch_.fetched;
  stats_.missed_rows += fetch_.fetched;
}

FetchCall* RotatedAccess::begin_pull(ReadTime time, ReadKind, std::span<const Key> keys,
                                     RowTargets out) {
  pointers_.resize(keys.size());
  rows(time, keys, Access::read, pointers_);
  for (size_t i = 0; i < keys.size(); ++i) vec().copy(out[i], pointers_[i], out.columns);
  return nullptr;
}

void RotatedAccess::prepare_push(ReadTime time, std::span<const Key> keys) {
  pointers_.resize(keys.size());
  rows(time, keys, Access::write, pointers_);
}

void RotatedAccess::push(std::span<const Key> keys, std::span<const float> updates, OptimizerStep,
                         TablePush*) {
  const size_t length = table_.format.length();
  for (size_t i = 0; i < keys.size(); ++i) {
    const LatchGuard guard(*table_.latches, pointers_[i]);
    vec().add(pointers_[i], &updates[i * length], length);
  }
}

void RotatedAccess::is_available(ReadTime, std::span<const Key> keys, std::span<uint8_t> out) {
  const std::lock_guard guard(table_.rotated->mutex);
  for (size_t i = 0; i < keys.size(); ++i) out[i] = table_.rotated->all[keys[i].value].owned;
}

std::vector<Key> RotatedAccess::keys_to_announce(std::span<const Key> keys) {
  distinct_.find(keys);
  return {distinct_.keys().begin(), distinct_.keys().end()};
}

}  // namespace hemiola::table
