#include "hemiola/table/survival/restore.h"

#include <algorithm>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {
namespace {

// The offer with the highest score wins; 0: no offer.
uint64_t score_of(const RowVersion& version) {
  return (uint64_t{version.moves} << 2 | static_cast<uint64_t>(version.version)) + 1;
}

Version version_of(uint64_t score) { return static_cast<Version>((score - 1) & 3); }

// `shelf` has the backups of the same node since `old` ended. Puts both together.
void adopt(TableGeneration& old, std::span<const Rows* const> rows, NodeId owner,
           std::unique_ptr<BackupShelf>& shelf) {
  old.backups->go_on(rows, owner, *shelf);
  shelf = std::move(old.backups);
}

uint64_t place_of(TableId table, Key key) { return uint64_t{table.value} << 32 | key.value; }

}  // namespace

Restore::Restore(TableSet& tables, Streams& streams, TableRestore from)
    : tables_(tables),
      streams_(streams),
      from_(std::move(from)),
      peers_(tables.place().parties()),
      lost_(tables.size()) {
  for (auto& generation : from_.salvage.generations) {
    for (auto& now : generation->now) {
      if (now) now = now->value < from_.now.size() ? from_.now[now->value] : std::nullopt;
    }
  }
  for (uint32_t n = 0; n < peers_.size(); ++n) writers_.emplace_back(0);
  for (uint32_t t = 0; t < tables.size(); ++t) {
    best_.emplace_back(tables.rows(TableId{t}).partition().rows(), true);
    written_to_.emplace_back(best_.back().size());
  }
}

template <class Head>
void Restore::tell_all(Kind kind, const Head& head, Outbox& out) {
  for (uint32_t n = 0; n < peers_.size(); ++n) {
    if (NodeId{n} != self()) tell(streams_, NodeId{n}, kind, out, head);
  }
}

void Restore::begin(Outbox& out) {
  if (stage_ != Stage::before) return;
  stage_ = Stage::meeting;
  SurvivorBody body{{}, from_.salvage.valid, 0, 0};
  for (const auto& generation : from_.salvage.generations) {
    body.latest = std::max(body.latest, generation->number);
  }
  if (from_.lost_rows) body.source = from_.lost_rows->newest();
  peers_[self().value].met = true;
  peers_[self().value].survivor = body;
  tell_all(Kind::survivor, body, out);
  go_on(out);
}

bool Restore::take(const Envelope& envelope, Outbox&) {
  Peer& peer = peers_[envelope.from.value];
  Reader reader(envelope.body);
  switch (envelope.kind) {
    case Kind::survivor:
      peer.survivor = reader.get<SurvivorBody>();
      peer.met = true;
      return reader.finished();
    case Kind::offer:
      return on_offer(reader);
    case Kind::offered:
      return on_offered(peer, reader);
    case Kind::all_offered:
      peer.all_offered = true;
      return true;
    case Kind::add:
      return on_add(reader);
    case Kind::added:
      peer.added = true;
      return true;
    default:
      return false;
  }
}

// All resume from the last generation in which workers ran. A node that was not in it is new.
void Restore::choose() {
  uint32_t valid = 0, latest = 0;
  for (const Peer& peer : peers_) {
    valid = std::max(valid, peer.survivor.valid);
    latest = std::max(latest, peer.survivor.latest);
  }
  number_ = latest + 1;
  from_.salvage.valid = valid;
  auto& all = from_.salvage.generations;
  if (all.size() == 2 && all[1]->number == valid && all[1]->adopts) {
    std::vector<const Rows*> rows;
    for (const auto& table : all[1]->tables) rows.push_back(table.get());
    adopt(*all[0], rows, all[1]->backed(), all[1]->backups);
  }
  std::erase_if(all, [&](const auto& generation) { return generation->number != valid; });
  if (all.empty()) return;
  old_ = all.front().get();
  HEMIOLA_CHECK(old_->tables.size() == tables_.size());
  for (const auto& [place, delta] : std::exchange(old_->additions, {})) {
    const Rows& rows = *old_->tables[place.first.value];
    vec().add(rows.owned(place.second), delta.data(), rows.row_length());
  }
}

void Restore::go_on(Outbox& out) {
  if (stage_ == Stage::meeting && all([](const Peer& p) { return p.met; })) {
    choose();
    stage_ = Stage::offering;
  }
  if (stage_ == Stage::offering) {
    while (!full()) {
      if (offer_some(out)) continue;
      tell_offered(out);
      stage_ = Stage::waiting;
      break;
    }
  }
  Peer& own = peers_[self().value];
  if (stage_ == Stage::waiting && !own.all_offered &&
      all([](const Peer& p) { return p.offered; })) {
    fill_lost(out);
    own.all_offered = true;
    tell_all(Kind::all_offered, StreamHead{}, out);
  }
  if (stage_ == Stage::waiting && all([](const Peer& p) { return p.all_offered; })) {
    table_ = 0;
    stage_ = Stage::adding;
  }
  if (stage_ == Stage::adding) {
    while (!full()) {
      if (add_some(out)) continue;
      own.added = true;
      tell_all(Kind::added, StreamHead{}, out);
      stage_ = Stage::ending;
      break;
    }
  }
  done_ = stage_ == Stage::ending && all([](const Peer& p) { return p.added; });
}

bool Restore::full() const {
  for (uint32_t n = 0; n < peers_.size(); ++n) {
    if (NodeId{n} != self() && streams_.unacked_bytes(NodeId{n}) > kWindowBytes) return true;
  }
  return false;
}

// ---- as a new owner

// The row was this node's, is so again, and is where it was.
bool Restore::stays(TableId table, Key key) const {
  if (old_ == nullptr || home(table, key) != self()) return false;
  const Rows& then = *old_->tables[table.value];
  return then.shares_memory_with(tables_.rows(table)) && then.owns(key);
}

bool Restore::on_offer(Reader& reader) {
  const auto head = reader.get<TableHead>();
  if (!reader.ok() || head.table.value >= tables_.size()) return false;
  const Rows& rows = tables_.rows(head.table);
  while (reader.left() > 0) {
    const auto version = reader.get<RowVersion>();
    const std::byte* units = reader.skip_all<UnitRecord>(version.units);
    const std::byte* row = reader.skip(rows.row_length() * sizeof(float));
    if (!reader.ok() || version.key.value >= rows.partition().rows()) return false;
    if (home(head.table, version.key) != self()) return false;
    consider(head.table, version, units, reinterpret_cast<const float*>(row));
  }
  return true;
}

void Restore::consider(TableId table, const RowVersion& head, const std::byte* units,
                       const float* row) {
  if (stays(table, head.key)) return;  // from a backup that is outdated
  uint64_t& best = best_[table.value][head.key.value];
  const uint64_t score = score_of(head);
  const Rows& rows = tables_.rows(table);
  const bool stale = rows.options().sabotage == Sabotage::stale_copy_wins;
  if (best != 0 && (stale ? score >= best : score <= best)) return;
  best = score;
  written_to_[table.value][head.key.value] = true;
  vec().copy(row_of(table, head.key), row, rows.row_length());
  std::vector<Unit> in;
  for (uint32_t i = 0; i < head.units; ++i) {
    UnitRecord unit;
    std::memcpy(&unit, units + i * sizeof unit, sizeof unit);
    if (unit.gift == 0) in.push_back({NodeId{unit.origin}, unit.batch});
  }
  if (in.empty()) {
    if (!units_.empty()) units_.erase(place_of(table, head.key));
  } else {
    units_[place_of(table, head.key)] = std::move(in);
  }
}

bool Restore::on_offered(Peer& peer, Reader& reader) {
  const auto head = reader.get<OfferedHead>();
  const auto vouched = reader.get_all<uint32_t>();
  peer.received = reader.get_all<uint32_t>();
  Homes homes{reader.get_all<uint32_t>(), head.first};
  if (!reader.finished()) return false;
  peer.offered = true;
  if (head.old_nodes == 0) return true;
  peer.then = NodeId{head.old_rank};
  old_nodes_ = head.old_nodes;
  old_homes_ = std::move(homes);
  vouched_.resize(std::max<size_t>(vouched_.size(), old_nodes_));
  for (const uint32_t rank : vouched) {
    if (rank >= old_nodes_) return false;
    vouched_[rank] = true;
  }
  return true;
}

// Rows that nobody offered: if their node is here, or a backup vouches for them, they were never
// changed, and their initial values are right. The others are lost.
void Restore::fill_lost(Outbox& out) {
  std::vector<bool> here(old_nodes_);  // by old rank
  for (const Peer& peer : peers_) {
    if (peer.then && peer.then->value < old_nodes_) here[peer.then->value] = true;
  }
  for (uint32_t t = 0; t < tables_.size(); ++t) {
    const TableId table{t};
    const Rows& rows = tables_.rows(table);
    const TableSpec& spec = rows.options().spec;
    const Partition old(spec.rows, std::max(1U, old_nodes_), rows.stride(), old_homes_);
    const bool moved = rows.options().placement.adapts() && old_nodes_ > 1;
    Lost lost{std::vector<bool>(old_nodes_)};
    rows.partition().each_of(self(), [&](Key key) {
      if (written_to_[t][key.value]) {
        if (version_of(best_[t][key.value]) == Version::backup) ++recovered_.from_backups;
        return;
      }
      if (stays(table, key)) return;
      if (!rows.filled()) {
        std::fill_n(row_of(table, key), spec.row_length, 0.0F);
        initialise_row(spec, key, {row_of(table, key), spec.row_length});
      }
      const uint32_t then = old.owner(key).value;
      if (old_nodes_ != 0 && (vouched_[then] || (here[then] && !moved))) return;
      if (old_nodes_ != 0) lost.homes[then] = true;
      if (fill_from_source(table, key)) {
        written_to_[t][key.value] = true;
        ++lost.taken;
      } else {
        ++lost.initial;
      }
    });
    lost_[t] = lost.initial;
    recovered_.from_checkpoint += lost.taken;
    recovered_.initial += lost.initial;
    say_lost(table, lost, out);
  }
  if (from_.lost_rows) from_.lost_rows->close();
}

bool Restore::fill_from_source(TableId table, Key key) {
  if (!from_.lost_rows) return false;
  if (!source_) {
    uint32_t newest = 0;
    for (const Peer& peer : peers_) newest = std::max(newest, peer.survivor.source);
    source_ = from_.lost_rows->open(newest);
  }
  const std::span row(row_of(table, key), tables_.rows(table).row_length());
  return !source_->empty() && from_.lost_rows->fill(table, key, row);
}

void Restore::say_lost(TableId table, const Lost& lost, Outbox& out) const {
  std::string homes;
  for (uint32_t n = 0; n < lost.homes.size(); ++n) {
    if (lost.homes[n]) homes += (homes.empty() ? "" : ", ") + std::to_string(n);
  }
  const auto say = [&](uint64_t rows, const std::string& what) {
    if (rows == 0) return;
    out.say(Level::warning, std::to_string(rows) + " rows of table `" +
                                tables_.rows(table).options().spec.name +
                                "` were only on lost nodes (home rank " + homes + "): " + what);
  };
  say(lost.taken, "restored from " + source_.value_or(""));
  say(lost.initial, "reset to their initial values");
}

bool Restore::on_add(Reader& reader) {
  const auto head = reader.get<TableHead>();
  if (!reader.ok() || head.table.value >= tables_.size()) return false;
  const Rows& rows = tables_.rows(head.table);
  while (reader.left() > 0) {
    const auto record = reader.get<AddRecord>();
    const std::byte* delta = reader.skip(rows.row_length() * sizeof(float));
    if (!reader.ok() || record.key.value >= rows.partition().rows()) return false;
    if (home(head.table, record.key) != self()) return false;
    add(head.table, record, reinterpret_cast<const float*>(delta));
  }
  return true;
}

void Restore::add(TableId table, const AddRecord& head, const float* delta) {
  if (head.origin != AddRecord::kUnsent) {
    auto& in = units_[place_of(table, head.key)];
    const Unit unit{NodeId{head.origin}, head.batch};
    if (std::find(in.begin(), in.end(), unit) != in.end()) return;
    in.push_back(unit);
  }
  written_to_[table.value][head.key.value] = true;
  const uint32_t length = tables_.rows(table).row_length();
  if (!stays(table, head.key)) return vec().add(row_of(table, head.key), delta, length);
  std::vector<float>& sum = additions_[{table, head.key}];
  sum.resize(length);
  vec().add(sum.data(), delta, length);
}

void Restore::ask_for_backups(Backups& backups) const {
  if (!backups.on()) return;
  backups.owe_round();
  for (uint32_t t = 0; t < best_.size(); ++t) {
    tables_.rows(TableId{t}).partition().each_of(self(), [&](Key key) {
      if (written_to_[t][key.value]) backups.changed(TableId{t}, key);
    });
  }
  if (old_ != nullptr) back_up_what_stayed(backups);
}

bool Restore::adopts() const {
  const uint32_t nodes = tables_.place().nodes;
  const NodeId before{(self().value + nodes - 1) % nodes};
  return old_ != nullptr && old_->backups && old_->now[old_->backed().value] == before;
}

void Restore::begin_work(Backups& backups) {
  for (const auto& [place, delta] : std::exchange(additions_, {})) {
    vec().add(row_of(place.first, place.second), delta.data(), delta.size());
  }
  backups.set_additions(nullptr);
  release_what_left();
  if (!backups.on() || !adopts()) return;
  std::vector<const Rows*> rows;
  for (uint32_t t = 0; t < tables_.size(); ++t) rows.push_back(&tables_.rows(TableId{t}));
  auto shelf = backups.take_shelf();
  const uint32_t nodes = tables_.place().nodes;
  adopt(*old_, rows, NodeId{(self().value + nodes - 1) % nodes}, shelf);
  backups.set_shelf(std::move(shelf));
}

void Restore::release_what_left() const {
  for (uint32_t t = 0; old_ != nullptr && t < tables_.size(); ++t) {
    const Rows& rows = *old_->tables[t];
    if (!rows.shares_memory_with(tables_.rows(TableId{t}))) continue;
    uint32_t first = 0, count = 0;
    rows.partition().each_of(old_->place.self, [&](Key key) {
      if (home(TableId{t}, key) == self()) return;
      if (key.value != first + count) rows.release(Key{first}, std::exchange(count, 0));
      if (count++ == 0) first = key.value;
    });
    rows.release(Key{first}, count);
  }
}

// The same node as before has backups of most rows that stay.
void Restore::back_up_what_stayed(Backups& backups) const {
  const bool has = old_->tracks && old_->now[old_->kept_by().value] == backups.kept_by();
  for (uint32_t t = 0; t < tables_.size(); ++t) {
    const TableId table{t};
    if (has || !tables_.rows(table).shares_memory_with(*old_->tables[t])) continue;
    tables_.rows(table).partition().each_of(self(), [&](Key key) {
      const bool changed = !old_->tracks || old_->tables[t]->was_changed(key);
      if (changed && stays(table, key)) backups.changed(table, key);
    });
  }
  for (const auto& [table, key] : old_->unsafe) {
    if (stays(table, key)) backups.changed(table, key);
  }
}

}  // namespace hemiola
