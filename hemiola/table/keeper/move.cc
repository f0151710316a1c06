// Keeper: gives rows to other nodes, takes rows over, and drops copies.
#include <algorithm>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/keeper/keeper.h"

namespace hemiola {

// Writes the row into the message. If it is given away, ours becomes a copy when that is sent.
void Keeper::put_row(Giving& giving, Key key, uint32_t slot, GiveKind kind, Outbox& out) {
  Book& book = books_[giving.table.value];
  Copies& row_slots = *book.row_slots;
  Writer& writer = giving.writer;
  const RowForm& form = form_of(book, kind);
  const bool alone = is_long(book.rows->row_length());
  if (writer.size() == 0) {
    if (alone) writer = Writer(form.bytes() + 1024);
    writer.put(GiveHead{{}, giving.table, complete_});
    if (book.fixed) writer.put(kind);
  }
  if (kind == GiveKind::owned) ++book.moves[key.value];
  const size_t at = writer.size();
  GiveRecord record{key, book.fixed ? 0 : book.moves[key.value], kind};
  book.fixed ? writer.put(key) : writer.put(record);
  if (kind == GiveKind::owned) {
    record.units = backups_.give(giving.table, key, writer);
    writer.patch(at, record);
  }
  std::byte* const row = writer.skip(form.bytes());
  if (kind != GiveKind::owned) packer_.put(form, book.owned(slot), row);
  if (kind == GiveKind::kept) {
    peers_[giving.to.value].keeps = true;
    book.holders.set(slot, giving.to, true);
  } else if (kind == GiveKind::owned) {
    LatchGuard guard(book.rows->latches(), row_slots.value(slot));
    packer_.put(form, row_slots.value(slot), row);
    book.holders.clear(slot);
    book.where[key.value] = static_cast<uint16_t>(giving.to.value + 1);
    book.flags[key.value] &= static_cast<uint8_t>(~kMigrationHysteresis);
    ++peers_[giving.to.value].windows[window(giving.table, key)];
    giving.gone.push_back(key);
    giving.gone_at.push_back({at, writer.size() - form.bytes()});
  }
  if (alone || writer.size() >= kChunkBytes) send_rows(giving, out);
}

void Keeper::send_rows(Giving& giving, Outbox& out) {
  if (giving.writer.size() == 0) return;
  streams_.send(giving.to, Kind::give, std::exchange(giving.writer, Writer(0)), out);
  if (giving.gone.empty()) return;
  remember(giving);
  Book& book = books_[giving.table.value];
  tell_homes(book, giving, out);
  if (book.rows->options().sabotage != Sabotage::two_owners) leave(giving.table, giving.gone);
  giving.gone.clear();
  giving.gone_at.clear();
}

void Keeper::tell_homes(const Book& book, const Giving& giving, Outbox& out) {
  std::vector<std::vector<LocatedRecord>> by_home(place_.nodes);
  for (const Key key : giving.gone) {
    const NodeId home = book.rows->partition().owner(key);
    if (home == place_.self || home == giving.to) continue;
    by_home[home.value].push_back({key, book.moves[key.value], giving.to});
  }
  send_to_each(streams_, Kind::located, out, TableHead{{}, giving.table}, by_home);
}

void Keeper::give_away(TableId table, std::span<const std::pair<NodeId, Key>> rows, Outbox& out) {
  for (uint32_t n = 0; n < place_.nodes && !rows.empty(); ++n) {
    Giving giving(table, NodeId{n});
    for (const auto& [to, key] : rows) {
      if (to != NodeId{n}) continue;
      const Copies::Found found = books_[table.value].row_slots->look(key);
      if (found.owned) put_row(giving, key, found.slot, GiveKind::owned, out);
    }
    send_rows(giving, out);
  }
}

bool Keeper::on_located(Reader& reader) {
  const auto head = reader.get<TableHead>();
  const auto records = reader.get_all<LocatedRecord>();
  Book* book = this->book(head.table);
  if (!reader.finished() || !book) return false;
  for (const LocatedRecord& r : records) {
    if (!valid(*book, {&r.key, 1}) || r.owner.value >= place_.nodes) return false;
    if (!book->rows->owns(r.key) && r.owner != place_.self) learn(*book, r.key, r.owner, r.moves);
  }
  return true;
}

bool Keeper::on_give(NodeId from, const Bytes& body, Outbox& out) {
  Reader reader(body);
  const auto head = reader.get<GiveHead>();
  Book* book = this->book(head.table);
  RowPacker packer;
  std::vector<Key> taken;
  const auto kind = book && book->fixed ? reader.get<GiveKind>() : GiveKind{};
  bool all = book && reader.ok();
  Reader ahead = reader;
  const auto records =
      all && book->fixed ? RowRecords::read(ahead, book->rows->read_form()) : std::nullopt;
  const auto keys = records ? records->keys() : std::vector<Key>{};
  all = all && valid(*book, keys);
  if (all && !book->strict) index_unseen(from);
  for (size_t i = 0; all && reader.left() > 0; ++i) {
    book->row_slots->prefetch(keys, i);
    const auto record =
        book->fixed ? GiveRecord{reader.get<Key>(), 0, kind} : reader.get<GiveRecord>();
    const std::byte* at = reader.skip_all<UnitRecord>(record.units);
    const RowForm& form = form_of(*book, record.kind);
    const std::byte* const encoded = reader.skip(form.bytes());
    all = encoded && may_be(*book, record);
    if (!all) break;
    const float* const row = packer.get(form, encoded);
    if (record.kind == GiveKind::owned) taken.push_back(record.key);
    unseen_.clear();
    take_in(*book, head, record, row, body, from, out);
    if (record.kind != GiveKind::owned) continue;
    std::vector<UnitRecord> units(record.units);
    if (!units.empty()) std::memcpy(units.data(), at, units.size() * sizeof(UnitRecord));
    take_units(head, record, std::move(units), from);
  }
  if (!taken.empty()) {
    send_in_stream(streams_, from, Kind::taken, out, TableHead{{}, head.table}, taken);
    tables_.moves(head.table).moved.fetch_add(taken.size(), std::memory_order_relaxed);
  }
  recheck(out);
  return all;
}

// Another node cannot give away what we own, and each move has a higher number than the last.
bool Keeper::may_be(const Book& book, const GiveRecord& record) const {
  const Key key = record.key;
  if (!valid(book, {&key, 1}) || record.kind > GiveKind::owned) return false;
  if (record.kind == GiveKind::passing) return !book.rows->at_home(key);
  if (!book.holders.possible() || book.rows->owns(key)) return false;
  return record.kind != GiveKind::owned || (!book.fixed && record.moves > book.moves[key.value]);
}

// A copy for one read has come. True: we have a better one, or the row has moved since.
bool Keeper::better_is_here(Book& book, Key key, uint32_t moves) {
  const Copies& row_slots = *book.row_slots;
  const Copies::Found found = row_slots.look(key);
  if (found.owned || (!book.fixed && moves < book.moves[key.value])) return true;
  if (found.slot != Copies::kNone) return found.kept;
  if (!take_back(book, key)) return false;
  book.unwanted.push_back(key);
  return true;
}

void Keeper::take_in(Book& book, const GiveHead& head, const GiveRecord& record, const float* row,
                     const Bytes& message, NodeId from, Outbox& out) {
  const Key key = record.key;
  if (timed_ == key && timed_table_ == head.table) {
    intents_.took(now_ - timed_since_);
    timed_.reset();
  }
  const bool passing = record.kind == GiveKind::passing;
  book.flags[key.value] &= static_cast<uint8_t>(passing ? ~kAsked : ~kAskedWant);
  if (!passing || !better_is_here(book, key, record.moves)) {
    install(book, head, record, row, message, from);
    learn(book, key, record.kind == GiveKind::owned ? place_.self : from, record.moves);
  }
  // If we are already asking again, our updates are still held back.
  if (!book.fixed && (record.kind == GiveKind::owned || !comes(book, key)))
    add_early(head.table, key, out);
  if (record.kind == GiveKind::kept) {
    tables_.moves(head.table).kept.fetch_add(1, std::memory_order_relaxed);
    if (!of_interest(book, head.table, key)) book.unwanted.push_back(key);
  }
}

void Keeper::install(Book& book, const GiveHead& head, const GiveRecord& record, const float* row,
                     const Bytes& message, NodeId from) {
  Copies& row_slots = *book.row_slots;
  const Key key = record.key;
  const bool is_new = row_slots.find_unlinked(key) == Copies::kNone;
  uint32_t slot = row_slots.find(key);
  if (slot == Copies::kNone) slot = row_slots.make(key);
  const bool owned = record.kind == GiveKind::owned;
  const bool stale =
      book.strict || book.rows->options().sabotage == Sabotage::moved_without_own_updates;
  const float* fresh = stale ? row : with_unseen(head.table, key, row, from, owned);
  if (!overwrite(book, slot, is_new, fresh)) {
    refresh(book, slot, fresh);
  } else if (!owned) {
    row_slots.set_base(slot, fresh, message);
  }
  if (!book.fixed) show_early(book, key, slot);  // before workers can find the row
  if (owned) {
    row_slots.publish_owned(key, slot);
  } else {
    row_slots.publish(key, slot, head.complete,
                      record.kind == GiveKind::kept ? from : Copies::kNobody);
  }
}

// False: the copy may have something to send.
bool Keeper::overwrite(Book& book, uint32_t slot, bool is_new, const float* fresh) {
  float* const value = book.row_slots->value(slot);
  LatchGuard guard(book.rows->latches(), value);
  if (!is_new && !book.row_slots->is_as_it_travelled(slot)) return false;
  vec().copy(value, fresh, book.rows->row_length());
  return true;
}

// The copy gets a new base, and keeps what is still to be sent.
void Keeper::refresh(Book& book, uint32_t slot, const float* fresh) {
  float* const value = book.row_slots->value(slot);
  const uint32_t length = book.rows->row_length();
  LatchGuard guard(book.rows->latches(), value);
  vec().refresh(value, book.row_slots->base(slot), fresh, length);
  if (book.rows->options().sabotage == Sabotage::refresh_overwrites)
    vec().copy(value, fresh, length);
}

// Returns `fresh` plus our updates that `from` had not received when it sent the row, that is, all
// unacknowledged ones in our stream to it. Those before a `taken` do not count: we added them then.
// all: also adds updates of other nodes that we forwarded. A new owner must have them. A copy must
// not, since the next copy might not show them.
const float* Keeper::with_unseen(TableId table, Key key, const float* fresh, NodeId from,
                                 bool all) {
  const uint32_t length = books_[table.value].rows->row_length();
  const float* const sent = fresh;
  for (const Unseen& message : peers_[from.value].unseen) {
    const ChangeHead& head = message.head;
    if (head.table != table || (!all && head.origin != place_.self)) continue;
    for (size_t at = message.first(key); message.places[at].second != 0; at = message.next(at)) {
      if (message.places[at].first != key) continue;
      if (message.taken) {
        fresh = sent;
        unseen_.clear();
        break;
      }
      if (fresh == sent) scratch_.assign(sent, sent + length);
      fresh = scratch_.data();
      const RowForm& form = books_[table.value].rows->update_form(head.packed != 0);
      const std::byte* const row = message.body.data() + message.places[at].second;
      vec().add(scratch_.data(), packer_.get(form, row), length);
      if (all) unseen_.push_back({head.origin.value, 0, 0, head.batch});
    }
  }
  return fresh;
}

// Brings Peer::unseen up to date.
void Keeper::index_unseen(NodeId from) {
  auto& all = peers_[from.value].unseen;
  while (!all.empty() && streams_.has(from, all.front().head.stream.number)) all.pop_front();
  for (const Streams::Sent& sent : streams_.unacked(from)) {
    if (sent.kind != Kind::change && sent.kind != Kind::taken) continue;
    if (!all.empty() && !is_later(sent.number, all.back().head.stream.number)) continue;
    Unseen& message = all.emplace_back(Unseen{{}, sent.kind == Kind::taken, sent.body, {}});
    Reader reader(sent.body);
    size_t row_bytes = 0;
    if (message.taken) {
      const auto head = reader.get<TableHead>();
      message.head = {head.stream, head.table, place_.self};
      reader.get<uint32_t>();  // the number of keys
    } else {
      const ChangeHead& head = message.head = reader.get<ChangeHead>();
      row_bytes = books_[head.table.value].rows->update_form(head.packed != 0).bytes();
    }
    message.places.resize(1 + 3 * reader.left() / (sizeof(Key) + row_bytes));
    for (; reader.left() > 0; reader.skip(row_bytes)) {
      const Key key = reader.get<Key>();
      size_t at = message.first(key);
      while (message.places[at].second != 0) at = message.next(at);
      message.places[at] = {key, static_cast<uint32_t>(sent.body.size() - reader.left())};
    }
  }
}

bool Keeper::on_taken(NodeId from, Reader& reader) {
  const auto head = reader.get<TableHead>();
  const auto keys = reader.get_all<Key>();
  if (!reader.finished()) return false;
  auto& windows = peers_[from.value].windows;
  for (const Key key : keys) {
    const auto found = windows.find(window(head.table, key));
    if (found == windows.end()) return false;
    if (--found->second != 0) continue;
    windows.erase(found);
    const auto migration = migrations_.find(window(head.table, key));
    if (migration == migrations_.end() || migration->second.to != from) continue;
    if (!backups_.on()) forget_migration(head.table, key);
  }
  return true;
}

// While a peer's `taken` of a row is missing, its `leave` means the copy that it had before.
bool Keeper::on_leave(NodeId from, Reader& reader, Outbox& out) {
  const auto head = reader.get<TableHead>();
  const auto keys = reader.get_all<Key>();
  Book* book = this->book(head.table);
  if (!reader.finished() || !book || !book->holders.possible() || !valid(*book, keys)) return false;
  const auto& windows = peers_[from.value].windows;
  for (const Key key : keys) {
    const Copies::Found found = book->look(key);
    if (!found.owned || windows.contains(window(head.table, key))) continue;
    book->holders.set(found.slot, from, false);
  }
  if (!book->fixed) drop_unwanted(head.table, keys, out);
  return true;
}

// Unlinks the rows: workers no longer find them, but may hold pointers until they tick.
void Keeper::leave(TableId table, std::span<const Key> keys) {
  if (keys.empty()) return;
  Copies& row_slots = *books_[table.value].row_slots;
  Leaving leaving{table, {}, 0};
  const bool migration_hysteresis =
      tables_.rows(table).options().sabotage == Sabotage::never_released;
  for (const Key key : keys) {
    const Copies::Found found = row_slots.look(key);
    if (found.slot == Copies::kNone || (migration_hysteresis && !found.owned)) continue;
    leaving.keys.emplace_back(key, row_slots.unlink(key));
  }
  leaving.unlinking = tables_.unlinkings.fetch_add(1, std::memory_order_release) + 1;
  leaving_.push_back(std::move(leaving));
}

void Keeper::pass(WorkerId worker, uint64_t unlinkings, Outbox& out) {
  uint64_t& passed = passed_[local(worker)];
  passed = std::max(passed, unlinkings);
  uint64_t all = UINT64_MAX;
  for (size_t w = 0; w < passed_.size(); ++w) {
    if (!at_barrier_[w]) all = std::min(all, passed_[w]);
  }
  for (Leaving& leaving : std::exchange(asked_, {})) release(std::move(leaving), out);
  while (!leaving_.empty() && leaving_.front().unlinking <= all) {
    Leaving leaving = std::move(leaving_.front());
    leaving_.pop_front();
    release(std::move(leaving), out);
  }
}

// No worker holds a pointer any more: sends the last updates and frees the slots.
void Keeper::release(Leaving leaving, Outbox& out) {
  Book& book = books_[leaving.table.value];
  Copies& row_slots = *book.row_slots;
  std::vector<std::vector<Key>> left(place_.nodes);
  Batch batch(*this, leaving.table, true);
  std::erase_if(leaving.keys, [&](const auto& key_and_unlinking) {
    const auto [key, unlinking] = key_and_unlinking;
    if (!row_slots.is_unlinked(key, unlinking)) return true;
    if (comes(book, key)) return false;
    const uint32_t slot = row_slots.find_unlinked(key);
    const NodeId source = row_slots.source(slot);
    batch.add_delta(key, slot, source != Copies::kNobody ? source : where(book, key), true, out);
    if (source != Copies::kNobody) left[source.value].push_back(key);
    row_slots.release(key, unlinking);
    return true;
  });
  batch.send(out);
  send_to_each(streams_, Kind::leave, out, TableHead{{}, leaving.table}, left);
  if (!leaving.keys.empty()) asked_.push_back(std::move(leaving));
}

}  // namespace hemiola
