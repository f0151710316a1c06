// Restore: sends the updates that rows may lack.
#include <algorithm>
#include <numeric>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/survival/restore.h"

namespace hemiola {

// Sends a part of them; false: nothing is left.
bool Restore::add_some(Outbox& out) {
  if (old_ == nullptr) return false;
  if (next_resent_ < old_->sent.size()) {
    resend(old_->sent[next_resent_++], out);
    return true;
  }
  if (!unsent_sent_) {
    flush_all(Kind::add, out);
    send_unsent(out);
    unsent_sent_ = true;
    return true;
  }
  if (table_ == tables_.size()) return false;
  const Rows& rows = *old_->tables[table_];
  const uint32_t keys = rows.views() == 0 ? 0 : rows.partition().rows();
  const uint32_t end = keys - key_ > kKeysAtOnce ? key_ + kKeysAtOnce : keys;
  if (keys != 0) send_differences(TableId{table_}, view_, key_, end, out);
  key_ = end;
  if (key_ < keys) return true;
  key_ = 0;
  if (++view_ < rows.views()) return true;
  flush_all(Kind::add, out);
  view_ = 0;
  ++table_;
  return true;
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
  for (const Peer& peer : peers_) {
    if (rows.adapts() || peer.then != rows.partition().owner(records->key(0))) continue;
    if (rank < peer.received.size() && !is_later(resent.stream.number, peer.received[rank])) return;
  }
  if (written_ != resent.table) flush_all(Kind::add, out);
  written_ = resent.table;
  // A batch may name a row twice: both updates are one unit.
  std::vector<uint32_t> order(records->count());
  std::iota(order.begin(), order.end(), 0);
  std::stable_sort(order.begin(), order.end(),
                   [&](uint32_t a, uint32_t b) { return records->key(a) < records->key(b); });
  const uint32_t length = tables_.rows(resent.table).row_length();
  for (size_t i = 0; i < order.size();) {
    const Key key = records->key(order[i]);
    scratch_.assign(length, 0);
    for (; i < order.size() && records->key(order[i]) == key; ++i) {
      vec().add(scratch_.data(), records->row(order[i]), length);
    }
    send_add(resent.table, {key, old_->place.self.value, resent.batch}, scratch_.data(), out);
  }
}

void Restore::send_unsent(Outbox& out) {
  for (uint32_t t = 0; t < tables_.size(); ++t) {
    for (const TableGeneration::Unsent& unsent : old_->unsent) {
      if (unsent.table != TableId{t}) continue;
      send_add(unsent.table, {unsent.key, AddRecord::kUnsent, 0}, unsent.delta.data(), out);
    }
    flush_all(Kind::add, out);
  }
}

void Restore::send_differences(TableId table, uint32_t view, uint32_t begin, uint32_t end,
                               Outbox& out) {
  const Rows& rows = *old_->tables[table.value];
  const Copies& copies = rows.view(view);
  const uint32_t length = rows.row_length();
  scratch_.resize(length);
  for (uint32_t k = begin; k < end; ++k) {
    const Key key{k};
    const uint32_t slot = copies.find_unlinked(key);
    if (slot == Copies::kNone || copies.owns(key)) continue;
    vec().copy(scratch_.data(), copies.value(slot), length);
    vec().subtract(scratch_.data(), copies.base(slot), length);
    const bool any = std::any_of(scratch_.begin(), scratch_.end(), [](float f) { return f != 0; });
    if (any) send_add(table, {key, AddRecord::kUnsent, 0}, scratch_.data(), out);
  }
}

void Restore::send_add(TableId table, const AddRecord& head, const float* delta, Outbox& out) {
  const NodeId to = home(table, head.key);
  if (to == self()) return add(table, head, delta);
  const uint32_t length = tables_.rows(table).row_length();
  Writer& writer = writer_for(table, to);
  writer.put(head);
  vec().copy(reinterpret_cast<float*>(writer.skip(length * sizeof(float))), delta, length);
  if (writer.size() >= kChunkBytes) flush(to, Kind::add, out);
}

}  // namespace hemiola
