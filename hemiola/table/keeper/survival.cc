// Keeper: what it remembers so that no update is lost or doubled when a node fails.
#include <algorithm>

#include "hemiola/core/check.h"
#include "hemiola/kernels/vec.h"
#include "hemiola/table/keeper/keeper.h"

namespace hemiola {

// Remembers the rows that the last message gave away, until they are safe with their new owner.
// They are the bases of our copies.
void Keeper::remember(const Giving& giving) {
  const Bytes& message = streams_.unacked(giving.to).back().body;
  const Book& book = books_[giving.table.value];
  for (size_t i = 0; i < giving.gone.size(); ++i) {
    const Key key = giving.gone[i];
    const auto [record, values] = giving.gone_at[i];
    book.row_slots->set_base(book.row_slots->find(key),
                             reinterpret_cast<const float*>(message.data() + values), message);
    forget_migration(giving.table, key);
    migrations_[window(giving.table, key)] = {
        giving.to, book.moves[key.value], ++last_migration_, message, record, {}, {}};
    migration_numbers_.insert(last_migration_);
  }
}

void Keeper::forget_migration(TableId table, Key key) {
  const auto found = migrations_.find(window(table, key));
  if (found == migrations_.end()) return;
  migration_numbers_.erase(found->second.number);
  migrations_.erase(found);
}

// The new owner adds this update, which it made or forwarded, when the row arrives. The row that we
// remember must have it too.
void Keeper::add_to_migration(NodeId taker, const ChangeHead& head, Key key, const float* delta) {
  const auto found = migrations_.find(window(head.table, key));
  if (found == migrations_.end() || found->second.to != taker) return;
  Migration& migration = found->second;
  const uint32_t length = books_[head.table.value].rows->row_length();
  migration.more.resize(length);
  vec().add(migration.more.data(), delta, length);
  migration.more_units.push_back({head.origin.value, 0, 0, head.batch});
}

// This node owns the row again, so what it once gave away is outdated. Logs the units that came
// with the row, and those that we added to it.
void Keeper::take_units(const GiveHead& head, const GiveRecord& record,
                        std::vector<UnitRecord> units, NodeId from) {
  units.insert(units.end(), unseen_.begin(), unseen_.end());
  backups_.take(head.table, record.key, units, from, record.moves);
  forget_migration(head.table, record.key);
}

bool Keeper::safe(std::span<const SafeRecord> records) {
  const bool all = std::all_of(records.begin(), records.end(), [&](const SafeRecord& record) {
    return journal_.report(record.batch, record.rows);
  });
  backups_.keeps_from(place_.self, journal_.low());
  return all;
}

bool Keeper::safe_migrations(TableId table, std::span<const GoneRecord> migrations) {
  if (book(table) == nullptr) return false;
  for (const GoneRecord& record : migrations) {
    const auto found = migrations_.find(window(table, record.key));
    if (found == migrations_.end() || found->second.moves > record.moves) continue;
    backups_.forget_backup(table, {record.key, found->second.moves});
    forget_migration(table, record.key);
  }
  return true;
}

void Keeper::handover_state(TableGeneration::Loose& into) {
  journal_.each([&](uint32_t, const Journal::Batch& batch) {
    into.sent.insert(into.sent.end(), batch.bodies.begin(), batch.bodies.end());
  });
  for (uint32_t n = 0; n < peers_.size(); ++n) {
    into.received.push_back(peers_[n].last_change);
    for (const Streams::Sent& sent : streams_.unacked(NodeId{n})) {
      if (backups_.on() || sent.kind != Kind::change) continue;
      if (book(Reader(sent.body).get<ChangeHead>().table)->fixed) into.sent.push_back(sent.body);
    }
  }
  for (auto& [place, migration] : migrations_) {
    const TableId table{static_cast<uint32_t>(place >> 32)};
    into.given[{table, Key{static_cast<uint32_t>(place)}}] = std::move(migration);
  }
  for (const auto& [row, migration] : into.given) into.unsafe.push_back(row);
  for (Book& book : books_) {
    if (!book.rows) continue;
    const auto unsent = [&](Key key, const std::vector<float>& delta) {
      if (!delta.empty()) into.unsent.emplace_back(book.table, key);
      into.deltas.insert(into.deltas.end(), delta.begin(), delta.end());
    };
    // The handover state must not depend on the order of a hash table.
    for (const auto& [key, early] : std::map(book.early.begin(), book.early.end()))
      unsent(key, early.delta);
    Copies& row_slots = *book.row_slots;
    delta_.resize(book.rows->row_length());
    // In the order of memory, since there may be millions.
    for (uint32_t slot = 0; slot < row_slots.slots(); ++slot) {
      const Key key = row_slots.key(slot);
      const auto is_copy = [&] {
        return row_slots.find_unlinked(key) == slot && !row_slots.owns(key);
      };
      if (!book.fixed && !is_copy()) continue;
      const bool differs = vec().take_delta(row_slots.value(slot), row_slots.base(slot),
                                            delta_.data(), delta_.size());
      if (differs && is_copy()) unsent(key, delta_);
      if (!book.fixed) book.row_slots->drop(key);
    }
  }
}

}  // namespace hemiola
