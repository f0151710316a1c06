// Keeper: asking for rows, and answering those who ask.
#include <algorithm>

#include "hemiola/core/check.h"
#include "hemiola/table/keeper/keeper.h"

namespace hemiola {

// Also takes back a copy that we are leaving.
bool Keeper::has_come(Book& book, Key key, Clock needed) {
  if (book.rows->at_home(key)) return true;
  if (book.row_slots->find(key) == Copies::kNone && take_back(book, key)) {
    book.unwanted.push_back(key);
  }
  return tables_.is_fresh(*book.row_slots, key, needed);
}

// Takes back a copy that was unlinked but not released: its owner still keeps it fresh. REQUIRES:
// find() does not find it.
bool Keeper::take_back(Book& book, Key key) {
  Copies& row_slots = *book.row_slots;
  const uint32_t slot = row_slots.find_unlinked(key);
  if (slot == Copies::kNone || row_slots.source(slot) == Copies::kNobody) return false;
  row_slots.publish(key, row_slots.make(key), row_slots.tag(slot), row_slots.source(slot));
  return true;
}

void Keeper::want(TableId table, std::span<const Key> keys, Outbox& out) {
  Book& book = books_[table.value];
  const Copies& row_slots = *book.row_slots;
  std::vector<Key> missing;
  for (const Key key : keys) {
    if (row_slots.lasts(key) || (book.flags[key.value] & kAskedWant) != 0) continue;
    if (book.rows->at_home(key) || (row_slots.find(key) == Copies::kNone && take_back(book, key)))
      continue;
    missing.push_back(key);
    book.flags[key.value] |= kAskedWant;
  }
  ask(table, missing, true, Clock{0}, out);
}

// REQUIRES: the keys are flagged kAsked or kAskedWant.
void Keeper::ask(TableId table, std::span<const Key> keys, bool want, Clock needed, Outbox& out) {
  if (keys.empty()) return;
  Book& book = books_[table.value];
  std::vector<std::vector<Key>> by_node(place_.nodes);
  for (const Key key : keys) {
    if (!book.loose.empty() && book.loose.contains(key)) {
      Held& held = book.held[key];
      (want ? held.want : held.for_now) = true;
      held.needed = std::max(held.needed, needed);
      continue;
    }
    // A rotated partition visits all nodes, so only its home knows a short way to it.
    const NodeId home = book.rows->partition().owner(key);
    const bool by_home = book.rows->options().placement.rotates() && home != place_.self;
    const NodeId to = by_home ? home : where(book, key);
    // The machine holds an ask for a due row back, also our own.
    HEMIOLA_CHECK(to != place_.self || book.strict || book.rows->due(key));
    by_node[to.value].push_back(key);
    if (!timed_ && to != place_.self) {
      timed_ = key;
      timed_table_ = table;
      timed_since_ = now_;
    }
  }
  send_to_each(streams_, Kind::ask, out, AskHead{{}, table, place_.self, needed, want, 0}, by_node);
}

void Keeper::fetch(FetchCall& call, Outbox& out) {
  Waiting waiting{&call, book_of(call.table, call.worker), {}};
  Book& book = books_[waiting.book.value];
  for (size_t i = 0; i < call.keys.size(); ++i) {
    book.row_slots->prefetch(call.keys, i);
    const Key key = call.keys[i];
    if (!has_come(book, key, call.needed)) waiting.keys.push_back(key);
  }
  if (book.heat) book.heat->count(waiting.keys);
  call.open = true;
  waiting_.push_back(std::move(waiting));
  recheck(out);
}

// Completes fetches whose rows are all here; asks for missing rows that are not on their way.
void Keeper::recheck(Outbox& out) {
  std::erase_if(waiting_, [&](Waiting& w) {
    Book& book = books_[w.book.value];
    // A fetch may name many rows, and each message leads here.
    if (std::exchange(w.asked, true) && book.fixed && comes(book, w.keys.back())) return false;
    const bool keep = book.fixed && book.rows->options().staleness.push;
    const NodeId awaited = w.keys.empty() ? place_.self : where(book, w.keys.front());
    std::vector<Key> lacking;
    std::erase_if(w.keys, [&](Key key) {
      if (book.fixed && comes(book, key)) return false;
      if (has_come(book, key, w.call->needed)) return true;
      if (comes(book, key) || book.row_slots->lasts(key)) return false;
      book.flags[key.value] |= keep ? kAskedWant | kInterest : kAsked;
      lacking.push_back(key);
      // Under static the copy stays, and serves reads while the bound allows it.
      if (!book.fixed) book.passing[local(w.call->worker)].push_back(key);
      return false;
    });
    ask(w.book, lacking, keep, w.call->needed, out);
    w.call->waited_for = awaited;
    if (!w.keys.empty()) return false;
    w.call->open = false;
    out.complete(*w.call);
    return true;
  });
}

void Keeper::ask_what_was_held(TableId table, Key key, Outbox& out) {
  Book& book = books_[table.value];
  const auto held = book.held.find(key);
  if (held == book.held.end()) return;
  const Held what = held->second;
  book.held.erase(held);
  if (book.rows->owns(key)) {
    asked_no_more(table, key, (what.want ? kAskedWant : 0) | (what.for_now ? kAsked : 0), out);
  } else {
    // One ask serves both: a row that is wanted also serves the read.
    if (what.want && what.for_now) book.flags[key.value] &= static_cast<uint8_t>(~kAsked);
    ask(table, {&key, 1}, what.want, what.needed, out);
  }
}

// The row became ours before our ask for it was answered.
void Keeper::asked_no_more(TableId table, Key key, uint8_t what, Outbox& out) {
  books_[table.value].flags[key.value] &= static_cast<uint8_t>(~what);
  add_early(table, key, out);
  recheck(out);
}

bool Keeper::on_ask(Reader& reader, Outbox& out) {
  const auto head = reader.get<AskHead>();
  const auto keys = reader.get_all<Key>();
  Book* book = this->book(head.table);
  if (!reader.finished() || !book || !valid(*book, keys)) return false;
  if (head.origin.value >= place_.nodes) return false;
  const auto owns = [&](Key key) { return book->rows->owns(key); };
  if (book->fixed && !std::ranges::all_of(keys, owns)) return false;
  if (head.want != 0 && !book->holders.possible()) return false;
  auto& most = tables_.moves(book->table).hops;
  most.store(std::max(most.load(std::memory_order_relaxed), head.hops), std::memory_order_relaxed);
  answer(head, keys, out);
  return true;
}

GiveKind Keeper::decide(Book& book, TableId table, Key key, uint32_t slot, NodeId asker,
                        bool want) const {
  using By = Placement::Kind;
  if (!want) return GiveKind::passing;
  const TableOptions& options = book.rows->options();
  const By by = options.placement.kind;
  if (by == By::relocate || by == By::rotate) return GiveKind::owned;
  if (by != By::nups && by != By::intent) return GiveKind::kept;
  uint8_t& flags = book.flags[key.value];
  bool shared = false;
  book.holders.each(slot, [&](NodeId node) { shared |= node != asker; });
  if (shared) {
    flags = static_cast<uint8_t>((flags & ~kMigrationHysteresis) |
                                 options.migration_hysteresis * kClingUnit);
    return GiveKind::kept;
  }
  const bool own = by == By::nups ? (flags & kHot) != 0 : of_interest(book, table, key);
  return own || cling(book, key) ? GiveKind::kept : GiveKind::owned;
}

// True: the owner refuses once more to give the row away (TableOptions::clings).
bool Keeper::cling(Book& book, Key key) {
  uint8_t& flags = book.flags[key.value];
  if ((flags & kMigrationHysteresis) == 0) return false;
  flags = static_cast<uint8_t>(flags - kClingUnit);
  return true;
}

void Keeper::answer(const AskHead& head, std::span<const Key> keys, Outbox& out) {
  Book& book = books_[head.table.value];
  std::vector<std::vector<Key>> elsewhere(place_.nodes);
  std::vector<Key> late;
  Giving giving(head.table, head.origin);
  giving.writer = Writer(std::min(
      kChunkBytes, 64 + keys.size() * (book.rows->read_form().bytes() + sizeof(GiveRecord))));
  for (size_t i = 0; i < keys.size(); ++i) {
    if (i + Copies::kAhead < keys.size()) book.prefetch_owned(keys[i + Copies::kAhead]);
    const Key key = keys[i];
    const Copies::Found found = book.look(key);
    // A row that this message already gives away is still found to be owned here.
    const NodeId to = where(book, key);
    if (!found.owned || to != place_.self) {
      HEMIOLA_CHECK(to != place_.self);
      elsewhere[to.value].push_back(key);
    } else if (head.origin == place_.self && !book.strict) {
      asked_no_more(head.table, key, head.want != 0 ? kAskedWant : kAsked, out);
    } else if (head.needed > complete_) {
      late.push_back(key);
    } else {
      const GiveKind kind = decide(book, head.table, key, found.slot, head.origin, head.want != 0);
      put_row(giving, key, found.slot, kind, out);
    }
  }
  send_rows(giving, out);
  AskHead on = head;
  ++on.hops;
  send_to_each(streams_, Kind::ask, out, on, elsewhere);
  if (!late.empty()) parked_.push_back({head, std::move(late)});
}

}  // namespace hemiola
