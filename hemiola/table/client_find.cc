// Client: finds the rows that a worker asks for, and fetches missing ones.
#include <algorithm>

#include "hemiola/table/client.h"

namespace hemiola {

Clock Client::needed(const TableOptions& options) const {
  const Clock need = options.staleness.needed(clock_, floor_);
  return options.sabotage == Sabotage::bound_off_by_one ? Clock{need.value - 1} : need;
}

void Client::locate_direct(Rows& rows, std::span<const Key> keys, std::span<float*> out) const {
  for (size_t i = 0; i < keys.size(); ++i) out[i] = rows.owned(keys[i]);
}

// The value of a row that this node owns, or of a copy that is fresh enough, or nullptr.
float* Client::find(const Rows& rows, Key key, Clock need, TableStats& stats) const {
  const Copies& copies = rows.copies(port_.worker());
  const Copies::Found found = copies.look(key);
  if (found.owned || rows.at_home(key)) {
    count_own(stats, 1);
    return found.owned ? copies.value(found.slot) : rows.owned(key);
  }
  if (found.slot == Copies::kNone) return nullptr;
  const Clock complete = tables_.complete(copies, found.slot);
  // A round counts only if the copy was here when it came.
  if (complete < need || copies.find(key) != found.slot) return nullptr;
  ++stats.remote_rows;
  stats.staleness.add(clock_.value - complete.value);
  return copies.value(found.slot);
}

// All kept copies are complete through this clock. Read it before looking up rows: a kept copy
// found afterwards was here when that round came, or came after it.
Clock Client::slowest_round() const {
  Clock slowest = kClockNever;
  for (uint32_t n = 0; n < tables_.place().nodes; ++n) {
    if (NodeId{n} != tables_.place().self) slowest = std::min(slowest, tables_.round_of(NodeId{n}));
  }
  return slowest;
}

// Fills `out`. False: some places hold nullptr.
bool Client::locate(TableId table, std::span<const Key> keys, Access access,
                    std::span<float*> out) {
  const Rows& rows = tables_.rows(table);
  TableStats& stats = stats_[table.value];
  const Clock need = needed(rows.options());
  const Clock round = slowest_round();
  const auto view = rows.copies(port_.worker()).slot_view();
  // Only backups and kept copies need to know that a row has changed at home.
  const bool watched = tables_.copies() > 1 || rows.options().staleness.fetches_ahead();
  uint64_t owned = 0, kept = 0, missed = 0;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i + 16 < keys.size()) __builtin_prefetch(&view.slots[keys[i + 16].value]);
    const uint32_t entry = view.entry(keys[i]);
    if (Copies::lasts(entry) && (round >= need || Copies::is_owned(entry))) {
      owned += Copies::is_owned(entry);
      kept += !Copies::is_owned(entry);
      out[i] = view.row(entry);
    } else if (rows.at_home(keys[i])) {
      ++owned;
      out[i] = rows.owned(keys[i]);
      if (!watched) continue;
    } else if ((out[i] = find(rows, keys[i], need, stats)) == nullptr) {
      ++missed;
      continue;
    }
    if (access == Access::write) mark_dirty(table, keys[i]);
  }
  stats.remote_rows += kept;
  if (kept != 0) stats.staleness.add(clock_.value - round.value, kept);
  stats.missed_rows += missed;
  count_own(stats, owned);
  return missed == 0;
}

void Client::rows(TableId table, std::span<const Key> keys, Access access, std::span<float*> out) {
  check_keys(table, keys);
  Rows& rows = tables_.rows(table);
  if (rows.direct()) {
    locate_direct(rows, keys, out);
    stats_[table.value].local_rows += keys.size();
    return;
  }
  settle_pushes();
  if (locate(table, keys, access, out)) return;
  TableStats& stats = stats_[table.value];
  for (;;) {
    FetchCall call;
    call.worker = port_.worker();
    call.table = table;
    call.needed = needed(rows.options());
    for (size_t k = 0; k < keys.size(); ++k) {
      if (out[k] != nullptr) continue;
      out[k] = find(rows, keys[k], call.needed, stats);
      if (out[k] == nullptr) {
        call.keys.push_back(keys[k]);
      } else if (access == Access::write) {
        mark_dirty(table, keys[k]);
      }
    }
    if (call.keys.empty()) return;
    std::sort(call.keys.begin(), call.keys.end());
    call.keys.erase(std::unique(call.keys.begin(), call.keys.end()), call.keys.end());
    stats.pulled_rows += call.keys.size();
    stats.bytes_out += call.keys.size() * sizeof(Key);
    port_.post(call);
    wait_for(call, table, &TableStats::wait_rows);
  }
}

float* Client::row(TableId table, Key key, Access access) {
  if (table.value >= tables_.size()) check_keys(table, {});
  Rows& rows = tables_.rows(table);
  if (rows.direct() && key.value < rows.partition().rows()) return rows.owned(key);
  float* pointer = nullptr;
  this->rows(table, {&key, 1}, access, {&pointer, 1});
  return pointer;
}

// Fast path for one row that is here. nullptr: the general path finds it or says what is wrong.
const float* Client::at_hand(TableId table, std::span<const Key> keys, size_t floats) {
  if (keys.size() != 1 || table.value >= tables_.size()) return nullptr;
  Rows& rows = tables_.rows(table);
  const Key key = keys[0];
  if (key.value >= rows.partition().rows() || floats != rows.row_length()) return nullptr;
  TableStats& stats = stats_[table.value];
  if (rows.direct()) {
    ++stats.local_rows;
    return rows.owned(key);
  }
  return pushes_.empty() ? find(rows, key, needed(rows.options()), stats) : nullptr;
}

// An owned row is as old as the slowest worker is behind.
void Client::count_own(TableStats& stats, uint64_t rows) const {
  stats.local_rows += rows;
  const int32_t slowest = tables_.slowest.load(std::memory_order_relaxed);
  if (rows != 0) stats.staleness.add(std::max(0, clock_.value - slowest), rows);
}

bool Client::here(TableId table, Key key) const {
  uint8_t out = 0;
  here(table, {&key, 1}, {&out, 1});
  return out != 0;
}

void Client::here(TableId table, std::span<const Key> keys, std::span<uint8_t> out) const {
  const Rows& rows = tables_.rows(table);
  if (rows.direct()) {
    std::fill_n(out.begin(), keys.size(), uint8_t{1});
    return;
  }
  const Clock need = needed(rows.options());
  const Copies& copies = rows.copies(port_.worker());
  const bool kept_will_do = slowest_round() >= need;
  for (size_t i = 0; i < keys.size(); ++i) {
    out[i] = (kept_will_do && copies.lasts(keys[i])) || rows.at_home(keys[i]) ||
             tables_.is_fresh(copies, keys[i], need);
  }
}

}  // namespace hemiola
