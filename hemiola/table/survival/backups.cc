#include "hemiola/table/survival/backups.h"

#include <algorithm>

#include "hemiola/core/check.h"
#include "hemiola/core/finite.h"
#include "hemiola/kernels/vec.h"

namespace hemiola {

Backups::Backups(TableSet& tables, Streams& streams)
    : tables_(tables),
      on_(tables.copies() > 1),
      pace_(seconds(1e9)),
      streams_(streams),
      logs_(tables.size()),
      low_(tables.place().nodes),
      gone_records_(tables.size()),
      reported_(tables.size()) {
  for (uint32_t t = 0; t < tables.size(); ++t) {
    const Rows& rows = tables.rows(TableId{t});
    const uint32_t keys = rows.partition().rows();
    pace_ = std::min(pace_, rows.options().pace);
    const bool logs = rows.options().sabotage != Sabotage::units_forgotten;
    if ((on_ || rows.adapts()) && logs) logs_[t] = std::make_unique<UnitLog>(keys);
    queued_.emplace_back(on_ ? (size_t{keys} + 63) / 64 : 0);
  }
  if (on_ && !tables.homes().begun) backup_store_ = std::make_shared<BackupStore>(tables);
}

void Backups::changed(TableId table, Key key, bool may_wait) {
  if (!on_) return;
  tables_.rows(table).set_changed(key);
  if (may_wait && tables_.rows(table).options().placement.rotates())
    return void(waiting_.emplace(table, key));
  uint64_t& word = queued_[table.value][key.value / 64];
  const uint64_t bit = uint64_t{1} << (key.value % 64);
  changed_since_ = true;
  if ((word & bit) != 0) return;
  word |= bit;
  queue_.push_back({table, key});
}

void Backups::catch_up(Instant now, bool hurry) {
  if (waiting_.empty() || (now < next_catch_up_ && !hurry)) return;
  size_t bytes = kCatchUpBytes;
  for (const auto& [table, key] : std::exchange(waiting_, {})) {
    bytes += tables_.rows(table).row_length() * sizeof(float);
    changed(table, key);
  }
  ++catch_ups_;
  next_catch_up_ = now + Duration{pace_.ns * static_cast<int64_t>(bytes / kCatchUpBytes)};
  next_round_ = now;
}

void Backups::catch_up(TableId table, Key begin, Key end) {
  auto at = waiting_.lower_bound({table, begin});
  for (; at != waiting_.end() && *at < std::pair(table, end); at = waiting_.erase(at)) {
    changed(table, at->second);
  }
}

void Backups::units(TableId table, Key key, std::vector<UnitRecord>& into) const {
  into.clear();
  if (!logs_[table.value]) return;
  logs_[table.value]->each(key, [&](const UnitLog::Entry& entry) {
    into.push_back({entry.unit.origin.value, entry.migration, entry.told, entry.unit.batch});
  });
}

RowList Backups::unsafe() const {
  RowList rows;
  for (const Queued& q : queue_) rows.emplace_back(q.table, q.key);
  for (const Round& round : rounds_) {
    for (const Queued& q : round.rows) rows.emplace_back(q.table, q.key);
  }
  std::erase_if(rows,
                [&](auto row) { return tables_.rows(row.first).options().placement.rotates(); });
  return rows;
}

size_t Backups::units_logged() const {
  size_t sum = 0;
  for (const auto& log : logs_) sum += log ? log->size() : 0;
  return sum;
}

uint32_t Backups::give(TableId table, Key key, Writer& writer) {
  if (!logs_[table.value]) return 0;
  units(table, key, units_);
  for (const UnitRecord& unit : units_) writer.put(unit);
  logs_[table.value]->move_away(key);
  return static_cast<uint32_t>(units_.size());
}

void Backups::take(TableId table, Key key, std::span<const UnitRecord> units, NodeId giver,
                   uint32_t moves) {
  changed(table, key);
  taken_bytes_ += tables_.rows(table).row_length() * sizeof(float);
  if (!logs_[table.value]) return;
  UnitLog& log = *logs_[table.value];
  for (size_t i = units.size(); i > 0; --i) {
    const UnitRecord& unit = units[i - 1];
    const bool told =
        unit.told != 0 || (unit.migration != 0 && unit.origin == tables_.place().self.value);
    log.add(key, {NodeId{unit.origin}, unit.batch}, unit.migration != 0, told);
  }
  if (on_) log.add(key, {giver, moves}, true);
}

void Backups::forget_backup(TableId table, GoneRecord gone) {
  if (gone_records_[table.value].empty()) gone_.push_back(table);
  gone_records_[table.value].push_back(gone);
}

void Backups::keeps_from(NodeId origin, uint32_t low) {
  if (!is_later(low, low_[origin.value])) return;
  low_[origin.value] = low;
  if (backup_store_) backup_store_->prune(low_);
  for (const auto& log : logs_) {
    if (log) log->prune(low_);
  }
}

void Backups::round(Instant now, bool hurry, Outbox& out) {
  if (!on_ || (queue_.empty() && gone_.empty() && !changed_since_)) return;
  if (rounds_.size() >= kRoundsOpen) return;
  if (now < next_round_ && !hurry && !sweep_ && taken_bytes_ < kTakenBytes) {
    if (!timer_set_) out.wake_at(StateMachineId::table, next_round_, kTimer);
    timer_set_ = true;
    return;
  }
  next_round_ = now + pace_;
  send_round(out);
}

bool Backups::put_row(Writer& writer, TableId table, Key key) {
  const Rows& rows = tables_.rows(table);
  const float* const row = rows.if_owned(key);
  if (row == nullptr || rows.options().sabotage == Sabotage::backup_skipped) return false;
  units(table, key, units_);
  std::erase_if(units_, [&](const UnitRecord& unit) {
    return unit.migration != 0 || is_later(low_[unit.origin], unit.batch);
  });
  if (writer.size() == 0) {
    const size_t each =
        rows.row_length() * sizeof(float) + sizeof(RowVersion) + 4 * sizeof(UnitRecord);
    writer =
        Writer(is_long(rows.row_length()) ? each + 1024
                                          : std::min(kChunkBytes, sweep_->left * each) + 2 * each);
    writer.put(TableHead{{}, table});
  }
  const uint32_t moves = rows.adapts() && moves_ ? moves_(table, key) : 0;
  writer.put(RowVersion{key, moves, static_cast<uint32_t>(units_.size())});
  for (const UnitRecord& unit : units_) writer.put(unit);
  auto* to = reinterpret_cast<float*>(writer.skip(rows.row_length() * sizeof(float)));
  LatchGuard guard(rows.latches(), row);
  vec().copy(to, row, rows.row_length());
  require_finite({to, rows.row_length()});
  return true;
}

void Backups::send_round(Outbox& out) {
  if (!sweep_) {
    sweep_ = Sweep{queue_.size(), {}};
    ++sweeps_begun_;
    changed_since_ = false;
    taken_bytes_ = 0;
    for (const auto& log : logs_) sweep_->ends.push_back(log ? log->end() : 0);
  }
  Writer writer(0);
  TableId table;
  size_t bytes = 0;
  std::vector<Queued> sent;
  const auto flush = [&] {
    if (writer.size() == 0) return;
    bytes += writer.size();
    streams_.send(kept_by(), Kind::backup, std::exchange(writer, Writer(0)), out);
  };
  for (; sweep_->left > 0 && bytes < kRoundBytes; --sweep_->left) {
    const Queued later = queue_[std::min(Copies::kAhead, queue_.size() - 1)];
    const Rows& rows = tables_.rows(later.table);
    if (const float* row = rows.if_owned(later.key)) prefetch_row(row, rows.row_length());
    prefetch(later.table, later.key);
    const Queued next = queue_.front();
    queue_.pop_front();
    queued_[next.table.value][next.key.value / 64] &= ~(uint64_t{1} << (next.key.value % 64));
    if (next.table != table) flush();
    table = next.table;
    put_row(writer, table, next.key);
    if (writer.size() >= kChunkBytes || is_long(tables_.rows(table).row_length())) flush();
    sent.push_back(next);
  }
  flush();
  send_gone(out);
  const BackupEndBody end{{}, sweep_->left == 0};
  Round round{send_in_stream(streams_, kept_by(), Kind::backup_end, out, end), {}, std::move(sent)};
  if (sweep_->left == 0) {
    round.covers = std::move(sweep_->ends);
    sweep_.reset();
  }
  rounds_.push_back(std::move(round));
}

void Backups::send_gone(Outbox& out) {
  for (const TableId table : std::exchange(gone_, {})) {
    const auto records = std::exchange(gone_records_[table.value], {});
    send_in_stream(streams_, kept_by(), Kind::backup_gone, out, TableHead{{}, table}, records);
  }
}

void Backups::collect(Outbox& out) {
  while (!rounds_.empty() && streams_.has(kept_by(), rounds_.front().number)) {
    const Round round = std::move(rounds_.front());
    rounds_.pop_front();
    if (!round.covers) continue;
    ++sweeps_;
    report(*round.covers, out);
  }
}

void Backups::report_units(UnitLog& log, uint64_t from, uint64_t end,
                           std::vector<std::vector<SafeRecord>>& safe,
                           std::vector<std::vector<GoneRecord>>& migrations) const {
  for (uint64_t place = std::max(from, log.first()); place < end; ++place) {
    UnitLog::Entry& entry = log.at(place);
    if (std::exchange(entry.told, true)) continue;
    if (entry.migration) {
      migrations[entry.unit.origin.value].push_back({entry.key, entry.unit.batch});
      continue;
    }
    auto& records = safe[entry.unit.origin.value];
    if (records.empty() || records.back().batch != entry.unit.batch) {
      records.push_back({entry.unit.batch, 0});
    }
    ++records.back().rows;
  }
}

void Backups::report(const std::vector<uint64_t>& covers, Outbox& out) {
  std::vector<std::vector<SafeRecord>> safe(tables_.place().nodes);
  for (uint32_t t = 0; t < logs_.size(); ++t) {
    if (!logs_[t]) continue;
    std::vector<std::vector<GoneRecord>> migrations(safe.size());
    report_units(*logs_[t], reported_[t], covers[t], safe, migrations);
    reported_[t] = covers[t];
    send_to_each(streams_, Kind::safe_migration, out, TableHead{{}, TableId{t}}, migrations);
  }
  const auto own = std::exchange(safe[tables_.place().self.value], {});
  own_safe_.insert(own_safe_.end(), own.begin(), own.end());
  send_to_each(streams_, Kind::safe, out, StreamHead{}, safe);
}

bool Backups::on_backup(const Bytes& message) {
  if (on_ && !backup_store_) early_.push_back(message);
  return backup_store_ ? backup_store_->put(message) : on_;
}

bool Backups::on_gone(Reader& reader) {
  const auto head = reader.get<TableHead>();
  const auto records = reader.get_all<GoneRecord>();
  if (!reader.finished() || !backup_store_ || head.table.value >= tables_.size()) return false;
  return std::all_of(records.begin(), records.end(),
                     [&](const GoneRecord& r) { return backup_store_->gone(head.table, r); });
}

}  // namespace hemiola
