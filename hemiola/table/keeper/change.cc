// Keeper: updates, from workers to owners, and from owners to the nodes that keep copies.
#include <algorithm>
#include <array>
#include <numeric>
#include <tuple>

#include "hemiola/core/check.h"
#include "hemiola/core/finite.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/keeper/keeper.h"

namespace hemiola {

Keeper::Batch::Batch(Keeper& keeper, TableId table, bool whole, size_t rows)
    : keeper_(keeper),
      table_(table),
      book_(keeper.books_[table.value]),
      packed_(book_.rows->options().coding.lossy() && !whole),
      form_(book_.rows->update_form(packed_)),
      expected_(1024 + std::min(kChunkBytes,
                                rows * RowRecords::size_of(form_) * 5 / 4 / keeper.place_.nodes)) {}

// Begins a record and returns the place of its row.
std::byte* Keeper::Batch::record(Key key, NodeId to) {
  if (!number_) {
    keeper_.open_.push_back({0, table_, {}});
    number_ = keeper_.batches();
    for (uint32_t n = 0; n < keeper_.place_.nodes; ++n) writers_.emplace_back(0);
  }
  Writer& writer = writers_[to.value];
  if (writer.size() == 0) {
    writer = Writer(expected_);
    writer.put(ChangeHead{
        {}, book_.table, keeper_.place_.self, *number_, packed_, keeper_.clock_, keeper_.author_});
  }
  before_ = writer.size();
  writer.put(key);
  return writer.skip(form_.bytes());
}

// loose: this node keeps no copy.
void Keeper::Batch::done(Key key, NodeId to, bool loose, Outbox& out) {
  if (!book_.fixed) ++open().left;
  if (!book_.fixed && loose) {
    ++book_.loose[key];
    open().loose.push_back(key);
  }
  if (writers_[to.value].size() >= kChunkBytes) send_to(to, out);
}

void Keeper::Batch::add(Key key, const float* delta, NodeId to, bool loose, Outbox& out) {
  HEMIOLA_CHECK(!packed_);
  require_finite({delta, form_.row_length()});
  form_.encode(delta, record(key, to));
  done(key, to, loose, out);
}

// Adds the copy's unsent changes, if any.
void Keeper::Batch::add_delta(Key key, uint32_t slot, NodeId to, bool loose, Outbox& out) {
  if (book_.row_slots->is_as_it_travelled(slot)) return;
  if (take_change(slot, record(key, to))) return done(key, to, loose, out);
  writers_[to.value].rewind(before_);
}

bool Keeper::Batch::take_change(uint32_t slot, std::byte* to) {
  Copies& row_slots = *book_.row_slots;
  const uint32_t length = book_.rows->row_length();
  keeper_.change_.resize(length);
  float* const delta = packed_ ? keeper_.change_.data() : reinterpret_cast<float*>(to);
  const LatchGuard guard(book_.rows->latches(),
                         row_slots.value(slot));  // an update travels whole
  if (!vec().take_delta(row_slots.value(slot), row_slots.base(slot), delta, length)) return false;
  require_finite({delta, length});
  if (!packed_) return true;
  const bool forgets = book_.rows->options().sabotage == Sabotage::rest_forgotten;
  if (forgets) keeper_.scratch_.resize(length);
  return keeper_.packer_.put_change(form_, delta,
                                    forgets ? keeper_.scratch_.data() : row_slots.base(slot), to);
}

void Keeper::Batch::send_to(NodeId to, Outbox& out) {
  Writer writer = std::exchange(writers_[to.value], Writer(0));
  if (writer.size() <= sizeof(ChangeHead)) return;
  // Of a strict table. No message, since our own mark takes none and must find the updates.
  if (to == keeper_.place_.self) return keeper_.held_back_.push_back(std::move(writer).take());
  sent_bytes_ += writer.size();
  const size_t record = RowRecords::size_of(form_);
  const auto rows = static_cast<uint32_t>((writer.size() - sizeof(ChangeHead)) / record);
  keeper_.streams_.send(to, Kind::change, std::move(writer), out);
  if (book_.fixed && !keeper_.backups_.on()) return;  // the stream keeps it long enough
  if (book_.fixed) keeper_.last_fixed_ = *number_;
  keeper_.journal_.add(*number_, book_.table, keeper_.streams_.unacked(to).back().body, rows);
}

size_t Keeper::Batch::send(Outbox& out) {
  if (!number_) return 0;
  for (uint32_t n = 0; n < writers_.size(); ++n) send_to(NodeId{n}, out);
  keeper_.settle(*number_, 0, out);
  return sent_bytes_;
}

// Sends what workers here added to a row.
void Keeper::flush_row(Batch& batch, TableId table, Key key, Outbox& out) {
  Book& book = books_[table.value];
  const Copies& row_slots = *book.row_slots;
  const Copies::Found found = book.strict ? row_slots.look(key) : book.look(key);
  if (found.owned) return changed(book, key, found.slot, place_.self, true);
  const uint32_t slot = found.slot != Copies::kNone ? found.slot : row_slots.find_unlinked(key);
  if (slot == Copies::kNone) return;
  if (!book.fixed && comes(book, key)) return send_later(table, key, {});
  const NodeId source = row_slots.source(slot);
  const bool kept = source != Copies::kNobody;
  if (book.fixed && kept) linger_anew(book, key);
  batch.add_delta(key, slot, kept ? source : where(book, key), !kept, out);
}

void Keeper::flush(WorkerId worker, Clock clock, DirtyKeys& dirty, Outbox& out) {
  later_.reset();
  author_ = worker, clock_ = clock;
  const TableId table = book_of(dirty.table, worker);
  const Copies& row_slots = *books_[table.value].row_slots;
  Batch batch(*this, table, dirty.whole, dirty.keys.size());
  for (size_t i = 0; i < dirty.keys.size(); ++i) {
    row_slots.prefetch(dirty.keys, i);
    flush_row(batch, table, dirty.keys[i], out);
  }
  dirty.sent_bytes += batch.send(out);
}

// Adds to rows of which the worker found no copy. If one has come since, it gets the update too.
void Keeper::push(PushCall& call, Outbox& out) {
  later_.reset();
  author_ = call.worker, clock_ = call.clock;
  Book& book = books_[call.table.value];
  const uint32_t length = book.rows->row_length();
  std::vector<uint32_t> order(call.keys.size());
  std::iota(order.begin(), order.end(), 0);
  std::stable_sort(order.begin(), order.end(),
                   [&](uint32_t a, uint32_t b) { return call.keys[a] < call.keys[b]; });
  Batch batch(*this, call.table, true);
  for (size_t i = 0; i < order.size();) {
    const Key key = call.keys[order[i]];
    delta_.assign(length, 0);
    for (; i < order.size() && call.keys[order[i]] == key; ++i) {
      vec().add(delta_.data(), call.deltas.data() + size_t{order[i]} * length, length);
    }
    push_row(batch, call.table, key, out);
  }
  batch.send(out);
}

// Adds delta_ to the row.
void Keeper::push_row(Batch& batch, TableId table, Key key, Outbox& out) {
  Book& book = books_[table.value];
  Copies& row_slots = *book.row_slots;
  const uint32_t length = book.rows->row_length();
  const Copies::Found found = book.strict ? row_slots.look(key) : book.look(key);
  const uint32_t slot = found.slot != Copies::kNone ? found.slot : row_slots.find_unlinked(key);
  if (found.owned) {
    add_to_row(book, book.owned(slot), delta_.data());
    changed(book, key, slot, place_.self, true);
  } else if (!book.fixed && comes(book, key)) {
    if (slot != Copies::kNone) add_to_row(book, book.row_slots->value(slot), delta_.data());
    send_later(table, key, slot != Copies::kNone ? std::span<const float>{} : delta_);
  } else if (slot != Copies::kNone) {
    LatchGuard guard(book.rows->latches(), row_slots.value(slot));
    vec().add(row_slots.value(slot), delta_.data(), length);
    vec().add(row_slots.base(slot), delta_.data(), length);
    const NodeId source = row_slots.source(slot);
    const bool kept = source != Copies::kNobody;
    batch.add(key, delta_.data(), kept ? source : where(book, key), !kept, out);
  } else {
    batch.add(key, delta_.data(), where(book, key), true, out);
  }
}

void Keeper::send_later(TableId table, Key key, std::span<const float> delta) {
  if (!later_) {
    open_.push_back({0, table, {}, {}, true});
    later_ = batches();
  }
  ++open_[*later_ - first_open_].left;
  Early& early = books_[table.value].early[key];
  early.batches.push_back(*later_);
  early.delta.resize(std::max(early.delta.size(), delta.size()));
  vec().add(early.delta.data(), delta.data(), delta.size());
}

// The row is here: sends the updates that were held back.
void Keeper::add_early(TableId table, Key key, Outbox& out) {
  Book& book = books_[table.value];
  const auto found = book.early.find(key);
  if (found == book.early.end()) return;
  const Early early = std::move(found->second);
  book.early.erase(found);
  Batch batch(*this, table, true);
  delta_ = early.delta;
  if (!delta_.empty()) push_row(batch, table, key, out);
  flush_row(batch, table, key, out);
  batch.send(out);
  // A clock that waits for batch 7 must also wait for batch 9 if 9 now carries 7's row: remember
  // that 9 settles 7.
  const auto carried = batch.number();
  for (const uint32_t number : early.batches) {
    if (carried && !settled(*carried) && open_[*carried - first_open_].left != 0) {
      open_[*carried - first_open_].instead.push_back(number);
    } else {
      settle(number, 1, out);
    }
  }
}

// Adds the pushes that were held back to the row that has come, so that they are changes like any
// others: add_early sends them.
void Keeper::show_early(Book& book, Key key, uint32_t slot) {
  const auto found = book.early.find(key);
  if (found == book.early.end() || found->second.delta.empty()) return;
  add_to_row(book, book.row_slots->value(slot), found->second.delta.data());
  found->second.delta.clear();
}

void Keeper::add_to_row(const Book& book, float* row, const float* delta) {
  LatchGuard guard(book.rows->latches(), row);
  vec().add(row, delta, book.rows->row_length());
}

bool Keeper::on_change(NodeId from, const Bytes& body, Outbox& out) {
  Reader reader(body);
  const auto head = reader.get<ChangeHead>();
  Book* book = this->book(head.table);
  if (!book || head.packed > 1) return false;
  const RowForm& form = book->rows->update_form(head.packed != 0);
  auto records = RowRecords::read(reader, form);
  if (!records || head.origin.value >= place_.nodes) return false;
  const Sabotage sabotage = book->rows->options().sabotage;
  peers_[from.value].last_change = head.stream.number;
  if (sabotage == Sabotage::acked_but_lost && head.batch % 7 == 3) return true;
  if (sabotage == Sabotage::applied_twice && head.batch % 5 == 2) add_fixed(body);
  if (book->strict) held_back_.push_back(body);
  if (book->fixed) return book->strict || add_fixed(body);
  const auto& windows = peers_[from.value].windows;
  std::vector<Writer> onward;
  bool all = true;
  uint32_t in = 0;
  for (size_t i = 0; i < records->count(); ++i) {
    const Key key = records->key(i);
    if (!valid(*book, {&key, 1})) {
      all = false;
      continue;
    }
    if (!windows.empty() && windows.contains(window(head.table, key)) &&
        sabotage != Sabotage::moved_and_added_twice) {
      ++in;  // the sender now owns the row and has added this itself
      add_to_migration(from, head, key, records->row(i));
      continue;
    }
    const Copies::Found found = book->row_slots->look(key);
    if (found.owned) {
      add_change(*book, head, key, found.slot, records->row(i));
      ++in;
    } else if (sabotage == Sabotage::lost_when_moved) {
      ++in;
    } else {
      while (onward.size() < place_.nodes) onward.emplace_back(0);
      Writer& writer = onward[where(*book, key).value];
      if (writer.size() == 0) writer.put(head);
      writer.put(key);
      std::memcpy(writer.skip(form.bytes()), records->encoded(i), form.bytes());
    }
  }
  for (uint32_t n = 0; n < onward.size(); ++n) {
    if (onward[n].size() == 0) continue;
    HEMIOLA_CHECK(NodeId{n} != place_.self);
    streams_.send(NodeId{n}, Kind::change, std::move(onward[n]), out);
  }
  if (in == 0) return all;
  if (head.origin == place_.self) return settle_as_told(head.batch, in, out) && all;
  send_in_stream(streams_, head.origin, Kind::settled, out, SettledBody{{}, head.batch, in});
  return all;
}

void Keeper::add_change(Book& book, const ChangeHead& head, Key key, uint32_t slot,
                        const float* delta) {
  add_to_row(book, book.owned(slot), delta);
  const bool was_sent = !book.strict || head.origin != place_.self;
  if (was_sent) backups_.added(book.table, key, {head.origin, head.batch});
  changed(book, key, slot, head.origin, false);
}

// Adds a readable `change` of rows that do not move. False: it names a row of another node.
bool Keeper::add_fixed(const Bytes& body) {
  Reader reader(body);
  const auto head = reader.get<ChangeHead>();
  Book& book = books_[head.table.value];
  auto records = RowRecords::read(reader, book.rows->update_form(head.packed != 0));
  for (size_t i = 0; i < records->count(); ++i) {
    const Key later = records->key(std::min(i + Copies::kAhead, records->count() - 1));
    book.prefetch_owned(later);
    backups_.prefetch(book.table, later);
    const Key key = records->key(i);
    if (key.value >= book.flags.size() || !book.rows->owns(key)) return false;
    add_change(book, head, key, key.value, records->row(i));
  }
  return true;
}

// In the order of clocks, workers and batches, whatever the order of arrival.
void Keeper::add_held_back(Clock below) {
  const auto order = [](const Bytes& body) {
    const auto head = Reader(body).get<ChangeHead>();
    return std::tuple(head.clock, head.worker, head.batch);
  };
  std::ranges::sort(held_back_, {}, order);
  auto due = held_back_.begin();
  for (; due != held_back_.end() && std::get<0>(order(*due)) < below; ++due) add_fixed(*due);
  held_back_.erase(held_back_.begin(), due);
}

bool Keeper::holds_back(uint32_t batch) const {
  return std::ranges::any_of(held_back_, [&](const Bytes& body) {
    const auto head = Reader(body).get<ChangeHead>();
    return head.origin == place_.self && !is_later(head.batch, batch);
  });
}

bool Keeper::on_settled(Reader& reader, Outbox& out) {
  const auto body = reader.get<SettledBody>();
  return reader.finished() && settle_as_told(body.batch, body.rows, out);
}

// An owner has reported it. False: the report is impossible.
bool Keeper::settle_as_told(uint32_t batch, uint32_t rows, Outbox& out) {
  const uint32_t at = batch - first_open_;
  if (at >= open_.size() || open_[at].later || rows == 0 || open_[at].left < rows) return false;
  // Without backups an update in its row is as safe as it gets.
  if (!backups_.on()) safe(std::array{SafeRecord{batch, rows}});
  settle(batch, rows, out);
  return true;
}

void Keeper::settle(uint32_t number, uint32_t rows, Outbox& out) {
  HEMIOLA_CHECK(number >= first_open_ && number - first_open_ < open_.size());
  Open& open = open_[number - first_open_];
  HEMIOLA_CHECK(open.left >= rows);
  open.left -= rows;
  if (open.left != 0) return;
  const Open done = std::exchange(open, Open{});
  while (!open_.empty() && open_.front().left == 0) {
    open_.pop_front();
    ++first_open_;
  }
  Book& book = books_[done.table.value];
  for (const Key key : done.loose) {
    const auto found = book.loose.find(key);
    if (--found->second != 0) continue;
    book.loose.erase(found);
    ask_what_was_held(done.table, key, out);
  }
  for (const uint32_t early : done.instead) settle(early, 1, out);
}

// `by` has the change already. in_place: it came in no batch, so no origin waits for its backup.
void Keeper::changed(Book& book, Key key, uint32_t slot, NodeId by, bool in_place) {
  backups_.changed(book.table, key, in_place);
  if (book.changes.size() == 0) return pass_on(book, key, slot, by);
  if (!gathers(book, key, slot)) pass_on(book, key, slot, Copies::kNobody);
}

// Where all nodes keep all rows without a bound, a row goes out once for as many changes as it has
// copies. So renewals cost no more than updates, and hot rows stay fresh. The other rows go every
// kPacesGathered paces, and at barriers.
bool Keeper::gathers(Book& book, Key key, uint32_t slot) {
  uint16_t& changes = book.changes[slot];
  if (changes == 0) book.gathered.push_back(key), ++changes;
  if (++changes < place_.nodes) return true;
  changes = 1;
  return false;
}

void Keeper::pass_on_gathered() {
  for (Book& book : books_) {
    for (const Key key : std::exchange(book.gathered, {})) {
      const uint32_t slot = book.row_slots->find(key);
      if (std::exchange(book.changes[slot], 0) > 1) pass_on(book, key, slot, Copies::kNobody);
    }
    if (book.rows) gathered_until_ = now_ + Duration{kPacesGathered * book.rows->options().pace.ns};
  }
}

void Keeper::pass_on(Book& book, Key key, uint32_t slot, NodeId by) {
  book.holders.each(slot, [&](NodeId node) {
    if (node == by || !book.holders.fall_behind(slot, node)) return;
    peers_[node.value].pending[book.table.value].push_back(key);
  });
}

// At most kRoundsOpen rounds are in flight; rows that change meanwhile go once, with the next.
void Keeper::renew(NodeId to, Outbox& out) {
  Peer& peer = peers_[to.value];
  if (now_ >= gathered_until_) pass_on_gathered();
  const bool news = peer.told.complete != complete_ || peer.told.low != journal_.low() ||
                    std::ranges::any_of(peer.pending, [](auto& keys) { return !keys.empty(); });
  if (!peer.keeps || !news) return;
  while (!peer.rounds.empty() && streams_.has(to, peer.rounds.front())) peer.rounds.pop_front();
  const bool early = now_ < peer.next_round;
  peer.owes = early || peer.rounds.size() >= kRoundsOpen;
  if (early && !peer.timer_set) {
    peer.timer_set = true;
    out.wake_at(StateMachineId::table, peer.next_round, kPaceTimer);
  }
  if (peer.owes) return;
  peer.next_round = now_ + pace_;
  send_round(to, out);
}

void Keeper::send_round(NodeId to, Outbox& out) {
  Peer& peer = peers_[to.value];
  std::optional<uint32_t> last;
  for (uint32_t t = 0; t < peer.pending.size(); ++t) {
    if (peer.pending[t].empty()) continue;
    const auto keys = std::exchange(peer.pending[t], {});
    Book& book = books_[t];
    const Copies& row_slots = *book.row_slots;
    const RowForm& form = book.rows->read_form();
    Writer writer(0);
    for (size_t i = 0; i < keys.size(); ++i) {
      if (!book.fixed) row_slots.prefetch(keys, i);
      if (i + Copies::kAhead < keys.size()) book.prefetch_owned(keys[i + Copies::kAhead]);
      const Copies::Found found = book.look(keys[i]);
      if (!found.owned || !book.holders.catch_up(found.slot, to)) continue;
      if (writer.size() == 0) {
        const size_t rest = (keys.size() - i) * RowRecords::size_of(form);
        writer = Writer(sizeof(TableHead) + std::min(rest, kChunkBytes + 4096));
        writer.put(TableHead{{}, TableId{t}});
      }
      writer.put(keys[i]);
      packer_.put(form, book.owned(found.slot), writer.skip(form.bytes()));
      if (writer.size() < kChunkBytes) continue;
      last = streams_.send(to, Kind::renew, std::exchange(writer, Writer(0)), out);
    }
    if (writer.size() != 0) last = streams_.send(to, Kind::renew, std::move(writer), out);
  }
  if (last) peer.rounds.push_back(*last);
  if (peer.told.complete == complete_ && peer.told.low == journal_.low()) return;
  peer.told = {{}, complete_, journal_.low()};
  send_in_stream(streams_, to, Kind::round, out, peer.told);
}

bool Keeper::on_renew(NodeId from, Reader& reader, Outbox& out) {
  // Marks acknowledge too. This is often enough for the owner never to wait for one.
  if (++peers_[from.value].renewals % kRoundsOpen == 0) streams_.acknowledge(from, true, out);
  const auto head = reader.get<TableHead>();
  Book* book = this->book(head.table);
  auto records = book ? RowRecords::read(reader, book->rows->read_form()) : std::nullopt;
  if (!records) return false;
  const Copies& row_slots = *book->row_slots;
  const auto keys = records->keys();
  if (!valid(*book, keys)) return false;
  index_unseen(from);
  for (size_t i = 0; i < keys.size(); ++i) {
    row_slots.prefetch(keys, i);
    const Key key = keys[i];
    const uint32_t slot = row_slots.find_unlinked(key);
    if (slot == Copies::kNone || row_slots.source(slot) != from) continue;
    refresh(*book, slot, with_unseen(head.table, key, records->row(i), from, false));
    lose_interest(*book, key);
  }
  return true;
}

}  // namespace hemiola
