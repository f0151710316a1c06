// Restore: a home seeks rows, all nodes offer what they have, and the home takes the newest.
#include <algorithm>
#include <tuple>

#include "hemiola/core/finite.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/survival/restore.h"

namespace hemiola {
namespace {

bool is_newer(const OfferRecord& a, const OfferRecord& b) {
  return std::tie(a.generation, a.moves, a.version) > std::tie(b.generation, b.moves, b.version);
}

}  // namespace

uint64_t Restore::seek(TableId table, std::span<const Key> keys, Outbox& out) {
  const Rows& rows = tables_.rows(table);
  const size_t most = kChunkBytes / sizeof(float) / rows.row_length() + 1;
  const size_t first = seeks_.size();
  bool any = false;
  for (const Key key : keys) {
    if (key.value >= rows.partition().rows() || !rows.due(key)) continue;
    any = true;
    if (sought_[table.value][key.value]) continue;
    sought_[table.value][key.value] = true;
    if (seeks_.size() == first || seeks_.back().keys.size() == most)
      seeks_.push_back({self(), table, {}});
    seeks_.back().keys.push_back(key);
  }
  post_seeks(out);
  return any ? answered_ + seeks_.size() : 0;
}

// A few at a time, since the offers wait in memory.
void Restore::post_seeks(Outbox& out) {
  for (; posted_ < answered_ + std::min(seeks_.size(), kSeeksOpen); ++posted_) {
    const Seek& seek = seeks_[posted_ - answered_];
    for (NodeId n{0}; n.value < parties(); ++n.value)
      post(n, Kind::seek, seek.table, out, seek.keys);
  }
}

void Restore::answer(const Seek& seek, Outbox& out) {
  const uint32_t length = tables_.rows(seek.table).row_length();
  Offers all;
  for (uint32_t i = 0; i < seek.keys.size(); ++i) {
    Offer best = offer(seek.table, seek.keys[i]);
    if (best.record.generation == 0) continue;
    best.record.index = i;
    // Updates are sent again only from the generation that has just ended.
    if (old_ && best.record.generation == old_->number) {
      best.record.units = static_cast<uint32_t>(offered_units_.size());
      all.units.insert(all.units.end(), offered_units_.begin(), offered_units_.end());
    }
    all.records.push_back(best.record);
    if (best.row) all.rows.insert(all.rows.end(), best.row, best.row + length);
  }
  require_finite(all.rows);
  post(seek.from, Kind::offer, seek.table, out, all.records, all.units, all.rows);
}

// The newest that this node has of a row. Its units are in offered_units_.
Restore::Offer Restore::offer(TableId table, Key key) {
  const Rows& rows = tables_.rows(table);
  if (rows.adapts() && rows.owns(key)) return {{number_, 0, Version::kept}};
  Offer best;
  offered_units_.clear();
  for (const auto& generation : from_.handover_state.generations) {
    const Rows& then = *generation->tables[table.value];
    const float* const row = then.adapts() || then.was_changed(key) ? then.if_owned(key) : nullptr;
    if (row) best = {{generation->number, UINT32_MAX, Version::own}, {}, nullptr, row};
  }
  if (old_ && best.record.generation == old_->number) {
    old_->each_unit(table, key, [&](Unit unit) {
      offered_units_.push_back({unit.origin.value, 0, 0, unit.batch});
    });
  } else if (old_ && old_->loose.given.contains({table, key})) {
    best = offer_migration(old_->loose.given.at({table, key}), rows.row_length());
  }
  if (!inherits_) return best;
  auto found = from_.handover_state.backups->find(table, key);
  const OfferRecord record{found.generation, found.moves, Version::backup};
  if (!found.row || !is_newer(record, best.record)) return best;
  offered_units_ = std::move(found.units);
  return {record, {}, nullptr, found.row};
}

Restore::Offer Restore::offer_migration(const Migration& migration, uint32_t length) {
  Reader reader(migration.message.span().subspan(migration.at));
  offered_units_ = migration.more_units;
  for (uint32_t u = reader.get<GiveRecord>().units; u > 0; --u) {
    if (const auto unit = reader.get<UnitRecord>(); unit.migration == 0)
      offered_units_.push_back(unit);
  }
  const auto* sent = reinterpret_cast<const float*>(reader.skip(length * sizeof(float)));
  scratch_.assign(sent, sent + length);
  if (!migration.more.empty()) vec().add(scratch_.data(), migration.more.data(), length);
  return {{old_->number, migration.moves, Version::given_away}, {}, nullptr, scratch_.data()};
}

void Restore::take_offers(const Seek& seek) {
  const Rows& rows = tables_.rows(seek.table);
  const bool stale = rows.options().sabotage == Sabotage::stale_copy_wins;
  std::vector<Offer> bests(seek.keys.size());
  for (NodeId n{0}; n.value < parties(); ++n.value) {
    const Offers& offers = peers_[n.value].offers.front();
    Offer next{{}, n, offers.units.data(), offers.rows.data()};
    for (const OfferRecord& record : offers.records) {
      next.record = record;
      Offer& best = bests[record.index];
      if (best.record.generation == 0 || is_newer(record, best.record) != stale) best = next;
      next.units += record.units;
      if (record.version != Version::kept) next.row += rows.row_length();
    }
  }
  for (size_t i = 0; i < bests.size(); ++i) install(seek.table, seek.keys[i], bests[i]);
  for (uint32_t n = 0; n < parties(); ++n) peers_[n].offers.pop_front();
}

void Restore::install(TableId table, Key key, const Offer& best) {
  Rows& rows = tables_.rows(table);
  if (best.record.version == Version::kept) {
    keeper_->found(table, key, best.from);
    return rows.set_due(key, false);
  }
  const uint32_t slot = rows.adapts() ? rows.row_slots().make(key) : 0;
  const std::span row(rows.adapts() ? rows.row_slots().value(slot) : rows.owned(key),
                      rows.row_length());
  const auto had = [&](const auto& then) {
    return then->tables[table.value]->if_owned(key) == row.data();
  };
  if (!begun_ && rows.adapts()) undo_.made.emplace_back(table, key);
  if (!begun_ && std::ranges::any_of(from_.handover_state.generations, had)) undo_.save(row);
  const bool lost = is_lost(table, key, best.record.generation);
  const uint32_t count = rows.options().rows_in(key);
  Fate fate = kOlderCopy;
  if (best.record.generation == 0) {
    std::ranges::fill(row, 0.0F);
    rows.options().initialise(key, row.data());
    const auto fill = [&](Key k, auto one) {
      fate = fill_lost(tables_.model_table_of(table), k, one);
    };
    if (lost) rows.options().each_in(key, row.data(), fill);
  } else {
    vec().copy(row.data(), best.row, row.size());
    if (!behind_ && !lost && best.record.version == Version::backup)
      recovered_.from_backups += count;
    for (const UnitRecord& unit : std::span(best.units, added_ ? 0 : best.record.units)) {
      units_.emplace(place_of(table, key), Unit{NodeId{unit.origin}, unit.batch});
    }
  }
  // Nobody knows whether the row went on to a node of which nothing is left.
  const bool unsure = rows.options().placement.adapts() && best.record.version != Version::own &&
                      is_lost(table, key, 0);
  if (unsure && !lost) {
    unsaid_[{table, kMaybeOlder}] += count;
    recovered_.maybe_stale += count;
  }
  if (lost) unsaid_[{table, fate}] += count;
  if (lost) (fate == kInitial ? recovered_.initial : recovered_.from_checkpoint) += count;
  if (lost || best.record.generation != 0) backups_->changed(table, key, true);
  if (rows.adapts()) rows.row_slots().publish_owned(key, slot);
  rows.set_due(key, false);
}

// After that generation the row may have changed on a node of which nothing is left.
bool Restore::is_lost(TableId table, Key key, uint32_t generation) const {
  for (const Past& past : pasts_) {
    if (past.partitions.empty() || (generation != 0 && past.number <= generation)) continue;
    const uint32_t home = past.partitions[table.value].owner(key).value;
    const bool moved = tables_.rows(table).options().placement.adapts();
    if (moved || past.covers[home] == Cover::nobody) return true;
  }
  return false;
}

Restore::Fate Restore::fill_lost(TableId table, Key key, std::span<float> row) {
  if (from_.lost_rows && !source_) {
    uint32_t newest = 0;
    for (const Peer& peer : peers_) newest = std::max(newest, peer.survivor->source);
    source_ = from_.lost_rows->open(newest);
  }
  const bool taken = source_ && !source_->empty() && from_.lost_rows->fill(table, key, row);
  return taken ? kSource : kInitial;
}

void Restore::say_lost(Outbox& out) {
  if (from_.lost_rows) std::exchange(from_.lost_rows, nullptr)->close();
  for (const auto& [of, rows] : std::exchange(unsaid_, {})) {
    const std::string lost = "were only on lost nodes: ";
    const std::string fates[] = {lost + "restored as they were before they moved",
                                 lost + "restored from " + source_.value_or(""),
                                 lost + "reset to their initial values",
                                 "are from backups, and may lack what lost nodes added since"};
    const std::string& name = tables_.rows(of.first).options().spec.name;
    out.log(Level::warning,
            std::to_string(rows) + " rows of table `" + name + "` " + fates[of.second]);
  }
}

}  // namespace hemiola
