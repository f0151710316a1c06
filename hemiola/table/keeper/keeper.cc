#include "hemiola/table/keeper/keeper.h"

#include <algorithm>
#include <cmath>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

// No less than a stream may leave unacknowledged.
constexpr size_t kQueuedBytes = size_t{256} << 10;

}  // namespace

Keeper::Keeper(TableSet& tables, Streams& streams, Backups& backups, bool initial)
    : tables_(tables),
      backups_(backups),
      place_(tables.place()),
      streams_(streams),
      intents_(tables),
      books_(tables.size()),
      peers_(place_.nodes),
      passed_(place_.workers_per_node),
      at_barrier_(place_.workers_per_node) {
  for (Peer& peer : peers_) peer.pending.resize(tables.size());
  for (uint32_t t = 0; t < tables.size(); ++t) {
    for (uint32_t v = 0; v < tables.rows(TableId{t}).copy_sets(); ++v) {
      set_up(TableId{t + v * tables.size()}, initial);
    }
  }
}

void Keeper::set_up(TableId table, bool initial) {
  if (table.value >= books_.size()) books_.resize(table.value + 1);
  Book& book = books_[table.value];
  book.table = TableId{table.value % tables_.size()};
  Rows& rows = tables_.rows(book.table);
  const uint32_t keys = rows.partition().rows();
  const StalenessRule rule = rows.options().staleness;
  book.rows = &rows;
  book.row_slots = &rows.copy_set(table.value / tables_.size());
  book.fixed = !rows.adapts();
  book.strict = rule.strict;
  book.flags = Arena<uint8_t>(keys, book.fixed);
  book.passing.resize(place_.workers_per_node);
  if (book.fixed && !rule.fetches_ahead()) return;
  const Placement placement = rows.options().placement;
  for (Peer& peer : peers_) peer.keeps |= book.fixed ? rule.push : !placement.rotates();
  pace_ = std::min(pace_, rule.bounded() || book.fixed ? Duration{} : rows.options().pace);
  book.holders = Holders(keys, place_.nodes);
  // Between two nodes a change is renewed at most once, so letting copies go does not pay. With a
  // coding it pays later: renewals are small, and the rest of a copy goes as floats.
  const uint8_t lingers = rows.options().coding.lossy() ? 6 : 4;
  book.interest = place_.nodes == 2 ? kInterest : lingers * kInterestUnit;
  if (book.fixed) return;
  book.where = Arena<uint16_t>(keys);
  book.moves = Arena<uint32_t>(keys);
  if (rows.options().migration_hysteresis > 0) {
    rows.partition().each_of(place_.self, [&](Key key) { book.flags[key.value] = kClingUnit; });
  }
  if (placement.replicates() && placement.hot != Placement::kAll) {
    book.heat.emplace(placement, keys, place_.nodes, place_.workers_per_node);
  }
  if (placement.hot != Placement::kAll) return;
  hold_all(table, book, initial);
  if (!rule.bounded() && place_.nodes > 2) book.changes = Arena<uint16_t>(keys);
}

// Every node computes initial values itself. After a restore begin() asks for the rows instead.
void Keeper::hold_all(TableId table, Book& book, bool initial) {
  const TableSpec& spec = book.rows->options().spec;
  Copies& row_slots = *book.row_slots;
  for (uint32_t k = 0; k < spec.rows; ++k) {
    const Key key{k};
    if (!initial) {
      intents_.stand(table, key, true);
      continue;
    }
    if (const auto found = row_slots.look(key); found.owned) {
      for (uint32_t n = 0; n < place_.nodes; ++n) {
        book.holders.set(found.slot, NodeId{n}, NodeId{n} != place_.self);
      }
      continue;
    }
    const uint32_t slot = row_slots.make(key);
    initialise_row(spec, key, {row_slots.value(slot), spec.row_length});
    row_slots.set_base(slot, row_slots.value(slot));
    row_slots.publish(key, slot, Clock{0}, book.rows->partition().owner(key));
    intents_.stand(table, key, true);
  }
}

void Keeper::begin(Outbox& out) {
  for (uint32_t t = 0; t < books_.size(); ++t) {
    const Book& book = books_[t];
    if (!book.rows) continue;
    const Placement placement = book.rows->options().placement;
    if (!placement.replicates() || placement.hot != Placement::kAll) continue;
    std::vector<Key> keys(book.rows->partition().rows());
    for (uint32_t k = 0; k < keys.size(); ++k) keys[k] = Key{k};
    want(TableId{t}, keys, out);
  }
}

NodeId Keeper::where(const Book& book, Key key) const {
  const uint16_t known = book.fixed ? 0 : book.where[key.value];
  if (known != 0) return NodeId{known - 1U};
  return !book.fixed && book.row_slots->owns(key) ? place_.self : book.rows->partition().owner(key);
}

void Keeper::learn(Book& book, Key key, NodeId owner, uint32_t moves) {
  if (book.fixed || moves < book.moves[key.value]) return;
  book.moves[key.value] = moves;
  book.where[key.value] = static_cast<uint16_t>(owner.value + 1);
}

bool Keeper::valid(const Book& book, std::span<const Key> keys) const {
  const uint32_t rows = book.rows->partition().rows();
  return std::all_of(keys.begin(), keys.end(), [&](Key k) { return k.value < rows; });
}

void Keeper::intend(WorkerId worker, Clock clock, std::vector<Intent>& intents, Outbox& out) {
  for (Intent& intent : intents) intents_.add(worker, std::move(intent));
  intents.clear();
  act_on(intents_.advance(worker, clock, now_), out);
}

void Keeper::act_on(const Intents::Change& change, Outbox& out) {
  for (const Intent& intent : change.begun) {
    Book& book = books_[intent.table.value];
    if (book.heat) book.heat->count(intent.keys);
    if (book.fixed) take_interest(book, intent.keys);
    want(intent.table, intent.keys, out);
  }
  for (const Intent& intent : change.over) drop_unwanted(intent.table, intent.keys, out);
}

void Keeper::take_interest(Book& book, std::span<const Key> keys) {
  for (const Key key : keys) {
    uint8_t& flags = book.flags[key.value];
    if ((flags & kBrief) != 0 && !book.row_slots->lasts(key)) continue;
    flags = static_cast<uint8_t>((flags & ~(kInterest | kBrief)) | book.interest);
  }
}

// A worker here has changed the copy.
void Keeper::linger_anew(Book& book, Key key) {
  uint8_t& flags = book.flags[key.value];
  if ((flags & kBrief) != 0 || (flags & kInterest) == kInterest) return;
  flags = static_cast<uint8_t>((flags & ~kInterest) | book.interest);
}

// Another node has changed the row.
void Keeper::lose_interest(Book& book, Key key) {
  uint8_t& flags = book.flags[key.value];
  if ((flags & kInterest) == 0 || (flags & kInterest) == kInterest) return;
  flags -= kInterestUnit;
  if ((flags & kInterest) != 0) return;
  flags |= kBrief;
  book.unwanted.push_back(key);
}

// Drops copies that nobody here wants any more. Under intent an unwanted owned row goes to the only
// other node that keeps it.
void Keeper::drop_unwanted(TableId table, std::span<const Key> keys, Outbox& out) {
  Book& book = books_[table.value];
  const Copies& row_slots = *book.row_slots;
  const bool follows = book.rows->options().placement.kind == Placement::Kind::intent;
  std::vector<Key> left;
  std::vector<std::pair<NodeId, Key>> given;
  for (const Key key : keys) {
    if (of_interest(book, table, key)) continue;
    const Copies::Found found = row_slots.look(key);
    if (found.slot == Copies::kNone) continue;
    if (!found.owned) {
      if (found.kept) left.push_back(key);
    } else if (follows) {
      uint32_t count = 0;
      NodeId only;
      book.holders.each(found.slot, [&](NodeId node) { only = node, ++count; });
      if (count == 1 && !cling(book, key)) given.emplace_back(only, key);
    }
  }
  leave(table, left);
  std::sort(given.begin(), given.end());
  given.erase(std::unique(given.begin(), given.end()), given.end());
  give_away(table, given, out);
}

void Keeper::ticked(TickCall& call, Outbox& out) {
  const WorkerId worker = call.worker;
  pass(worker, call.unlinkings, out);
  intend(worker, call.clock, call.intents, out);
  clear_up(worker, out);
  for (uint32_t t = 0; t < books_.size(); ++t) {
    Book& book = books_[t];
    if (!book.rows || !book.heat) continue;
    book.heat->clock();
    if (book.heat->due()) tell_heat(TableId{t}, out);
  }
}

// Drops the copies that a worker had for its last clock, and unwanted ones.
void Keeper::clear_up(WorkerId worker, Outbox& out) {
  for (uint32_t t = 0; t < books_.size(); ++t) {
    Book& book = books_[t];
    if (!book.rows) continue;
    leave_passing(TableId{t}, worker);
    if (book.unwanted.empty()) continue;
    const auto unwanted = std::exchange(book.unwanted, {});
    drop_unwanted(TableId{t}, unwanted, out);
  }
}

void Keeper::leave_passing(TableId table, WorkerId worker) {
  Book& book = books_[table.value];
  std::vector<Key> over = std::exchange(book.passing[local(worker)], {});
  const Copies& row_slots = *book.row_slots;
  std::erase_if(over, [&](Key key) {
    const Copies::Found found = row_slots.look(key);
    return found.slot == Copies::kNone || found.owned ||
           row_slots.source(found.slot) != Copies::kNobody;
  });
  leave(table, over);
}

void Keeper::at_barrier(WorkerId worker, Outbox& out) {
  at_barrier_[local(worker)] = true;
  clear_up(worker, out);
  pass(worker, tables_.unlinkings.load(std::memory_order_relaxed), out);
}

// No worker holds a pointer yet.
void Keeper::barrier_passed() {
  passed_.assign(passed_.size(), tables_.unlinkings.load(std::memory_order_relaxed));
  at_barrier_.assign(at_barrier_.size(), false);
  for (Peer& peer : peers_) peer.next_round = {};  // changes must be seen now
  pass_on_gathered();
}

void Keeper::tell_heat(TableId table, Outbox& out) {
  Book& book = books_[table.value];
  auto by_home = book.heat->report(book.rows->partition());
  book.heat->take(std::exchange(by_home[place_.self.value], {}));
  send_to_each(streams_, Kind::heat, out, TableHead{{}, table}, by_home);
  const Heat::Verdict verdict = book.heat->decide();
  if (verdict.hot.empty() && verdict.cold.empty()) return;
  for (uint32_t n = 0; n < place_.nodes; ++n) {
    if (NodeId{n} == place_.self) continue;
    send_in_stream(streams_, NodeId{n}, Kind::hot, out, TableHead{{}, table}, verdict.hot,
                   verdict.cold);
  }
  apply_heat(table, verdict, out);
}

bool Keeper::on_heat(Reader& reader) {
  const auto head = reader.get<TableHead>();
  const auto records = reader.get_all<HeatRecord>();
  Book* book = this->book(head.table);
  if (!reader.finished() || !book || !book->heat) return false;
  for (const HeatRecord& record : records) {
    if (!valid(*book, {&record.key, 1})) return false;
    if (!std::isfinite(record.share) || record.share < 0) return false;
  }
  book->heat->take(records);
  return true;
}

bool Keeper::on_hot(Reader& reader, Outbox& out) {
  const auto head = reader.get<TableHead>();
  Heat::Verdict verdict;
  verdict.hot = reader.get_all<Key>();
  verdict.cold = reader.get_all<Key>();
  Book* book = this->book(head.table);
  if (!reader.finished() || !book || !book->heat) return false;
  if (!valid(*book, verdict.hot) || !valid(*book, verdict.cold)) return false;
  apply_heat(head.table, verdict, out);
  return true;
}

void Keeper::apply_heat(TableId table, const Heat::Verdict& verdict, Outbox& out) {
  Book& book = books_[table.value];
  const auto set = [&](Key key, bool hot) {
    const bool was = (book.flags[key.value] & kHot) != 0;
    if (was == hot) return;
    book.flags[key.value] ^= kHot;
    intents_.stand(table, key, hot);
  };
  for (const Key key : verdict.hot) set(key, true);
  for (const Key key : verdict.cold) set(key, false);
  want(table, verdict.hot, out);
  drop_unwanted(table, verdict.cold, out);
}

bool Keeper::take(const Envelope& envelope, Outbox& out) {
  const NodeId from = envelope.from;
  Reader reader(envelope.body);
  switch (envelope.kind) {
    case Kind::ask:
      return on_ask(reader, out);
    case Kind::give:
      return on_give(from, envelope.body, out);
    case Kind::taken:
      return on_taken(from, reader);
    case Kind::change:
      return on_change(from, envelope.body, out);
    case Kind::settled:
      return on_settled(reader, out);
    case Kind::renew:
      return on_renew(from, reader, out);
    case Kind::round:
      return on_round(from, reader, out);
    case Kind::leave:
      return on_leave(from, reader, out);
    case Kind::located:
      return on_located(reader);
    case Kind::heat:
      return on_heat(reader);
    case Kind::hot:
      return on_hot(reader, out);
    default:
      return false;
  }
}

bool Keeper::on_round(NodeId from, Reader& reader, Outbox& out) {
  const auto body = reader.get<RoundBody>();
  if (!reader.finished()) return false;
  tables_.set_round(from, body.complete);
  backups_.keeps_from(from, body.low);
  recheck(out);
  return true;
}

void Keeper::advance(Clock complete, Outbox& out) {
  complete_ = complete;
  add_held_back(complete);
  const auto parked = std::exchange(parked_, {});
  for (const Parked& p : parked) answer(p.head, p.keys, out);
  for (uint32_t n = 0; n < peers_.size(); ++n) {
    if (NodeId{n} != place_.self) renew(NodeId{n}, out);
  }
  recheck(out);
}

void Keeper::on_timer(Outbox& out) {
  for (uint32_t n = 0; n < peers_.size(); ++n) {
    if (now_ < peers_[n].next_round) continue;
    peers_[n].timer_set = false;
    if (peers_[n].owes) renew(NodeId{n}, out);
  }
}

std::optional<NodeId> Keeper::backlog() const {
  if (journal_.bytes() > kBacklogBytes) return backups_.kept_by();
  // Where all rows are here no read waits, so only this keeps workers from outrunning the link.
  bool link_is_full = std::ranges::any_of(books_, [](auto& b) { return b.changes.size() != 0; });
  for (uint32_t n = 0; n < peers_.size(); ++n) {
    const size_t bytes = streams_.unacked_bytes(NodeId{n});
    if (bytes > kBacklogBytes) return NodeId{n};
    link_is_full &= NodeId{n} == place_.self || bytes > kQueuedBytes;
  }
  return link_is_full ? std::optional(backups_.kept_by()) : std::nullopt;
}

std::optional<NodeId> Keeper::fetch_waits_for(const FetchCall& call) const {
  for (const Waiting& w : waiting_) {
    if (w.call == &call && !w.keys.empty()) return where(books_[call.table.value], w.keys.front());
  }
  return std::nullopt;
}

}  // namespace hemiola
