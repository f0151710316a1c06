// Restore: the updates that rows or their backups may lack.
#include <algorithm>

#include "hemiola/core/check.h"
#include "hemiola/core/finite.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/survival/restore.h"

namespace hemiola {

void Restore::send_updates(Outbox& out) {
  const TableGeneration::Loose& loose = old_->loose;
  for (const Bytes& change : loose.sent) resend(change, out);
  const float* delta = loose.deltas.data();
  for (const auto& [table, key] : loose.unsent) {
    send_add(table, {key, AddRecord::kUnsent}, delta, out);
    delta += tables_.rows(table).row_length();
  }
  for (const auto& [table, key] : loose.unsafe)
    send_add(table, {key, AddRecord::kUnsafe}, nullptr, out);
}

// A fixed owner that is still here has said which changes it has. All others are sent: the new
// owner adds the units that its rows lack.
void Restore::resend(const Bytes& change, Outbox& out) {
  Reader reader(change);
  const auto resent = reader.get<ChangeHead>();
  const Rows& rows = *old_->tables[resent.table.value];
  auto records = RowRecords::read(reader, rows.update_form(resent.packed != 0));
  HEMIOLA_CHECK(records);
  const uint32_t rank = old_->place.self.value;
  const NodeId owner = rows.partition().owner(records->key(0));
  for (const Peer& peer : peers_) {
    for (const auto& [head, homes, received] : peer.accounts) {
      if (rows.adapts() || head.number != old_->number || head.rank != owner.value) continue;
      if (rank < received.size() && !is_later(resent.stream.number, received[rank])) return;
    }
  }
  for (size_t i = 0; i < records->count(); ++i) {
    send_add(resent.table, {records->key(i), rank, resent.batch}, records->row(i), out);
  }
}

NodeId Restore::where(TableId table, Key key) const {
  const Rows& rows = tables_.rows(table);
  return keeper_ && rows.adapts() ? keeper_->where(table, key) : rows.partition().owner(key);
}

void Restore::send_add(TableId table, const AddRecord& record, const float* delta, Outbox& out) {
  const NodeId to = where(table, record.key);
  Adds& adds = to_add_[to.value];
  const uint32_t length = tables_.rows(table).row_length();
  const size_t bytes = adds.records.size() * length * sizeof(float);
  if (adds.table != table || bytes >= kChunkBytes) flush(to, out);
  adds.table = table;
  adds.records.push_back(record);
  if (delta) adds.deltas.insert(adds.deltas.end(), delta, delta + length);
}

void Restore::flush(NodeId to, Outbox& out) {
  const Adds adds = std::exchange(to_add_[to.value], {});
  require_finite(adds.deltas);
  if (!adds.records.empty()) post(to, Kind::add, adds.table, out, adds.records, adds.deltas);
}

void Restore::take_adds(Outbox& out) {
  for (auto adds = adds_.rbegin(); adds != adds_.rend() && !adds->seeks; ++adds) {
    std::vector<Key> keys;
    for (const AddRecord& record : adds->records) keys.push_back(record.key);
    adds->seeks = seek(adds->table, keys, out);
  }
  for (; !adds_.empty() && has(*adds_.front().seeks); adds_.pop_front()) {
    const TableId table = adds_.front().table;
    const float* next = adds_.front().deltas.data();
    for (const AddRecord& record : adds_.front().records) {
      const float* const delta = record.origin == AddRecord::kUnsafe ? nullptr : next;
      if (delta) next += tables_.rows(table).row_length();
      where(table, record.key) == self() ? add(table, record, delta)
                                         : send_add(table, record, delta, out);
    }
  }
  if (!adds_.empty()) return;
  if (least_steps(parties()) == kSent && peers_[self().value].steps == kSent) step(out);
  added_ = least_steps(parties()) >= kPassedOn;
  if (added_) units_ = {};
}

void Restore::add(TableId table, const AddRecord& record, const float* delta) {
  backups_->changed(table, record.key);
  if (!delta) return;
  const Unit unit{NodeId{record.origin}, record.batch};
  const auto [begin, end] = units_.equal_range(place_of(table, record.key));
  bool in = std::any_of(begin, end, [&](const auto& came) { return came.second == unit; });
  if (old_) old_->each_unit(table, record.key, [&](Unit logged) { in |= logged == unit; });
  if (in) return;
  const Rows& rows = tables_.rows(table);
  const std::span row(rows.if_owned(record.key), rows.row_length());
  undo_.save(row);
  vec().add(row.data(), delta, row.size());
}

}  // namespace hemiola
