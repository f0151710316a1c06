// The table state machine at the begin and the end of a generation, and its backups in between.
#include "hemiola/core/check.h"
#include "hemiola/table/state_machine.h"

namespace hemiola {

TableStateMachine::TableStateMachine(TableSet& tables, TableRestore restore)
    : TableStateMachine(tables, false) {
  restore_ = std::make_unique<Restore>(tables, std::move(restore), &keeper_, &backups_);
  ready_ = false;
}

void TableStateMachine::rows_were_loaded() {
  HEMIOLA_CHECK(!restore_ && !connected_);
  if (!backups_.on()) return;
  loaded_ = true;
  ready_ = vouches_ = false;
}

void TableStateMachine::on_notice(const Notice& notice, Instant now, Outbox& out) {
  if (std::holds_alternative<Connected>(notice)) {
    connected_ = true;
    if (loaded_) {
      for (uint32_t t = 0; t < tables_.size(); ++t) {
        const TableId table{t};
        tables_.rows(table).for_each_owned(
            [&](Key key, const float*) { backups_.changed(table, key); });
      }
      backups_.round(now, true, out);
    } else if (!restore_) {
      out.notify(StateReady{StateMachineId::table});
    }
  } else if (std::holds_alternative<JobStarted>(notice)) {
    begin_work(out);
  }
}

// Workers run, here or on a node that has heard of the start sooner and may ask for rows.
void TableStateMachine::begin_work(Outbox& out) {
  if (loaded_) vouches_ = true;
  if (!restore_ || restore_->begun()) return;
  HEMIOLA_CHECK(ready_);
  restore_->begin_work();
  keeper_.begin(out);
}

bool TableStateMachine::take_survival(const Envelope& envelope, Outbox& out) {
  Reader reader(envelope.body);
  switch (envelope.kind) {
    case Kind::backup:
      return backups_.on_backup(envelope.body);
    case Kind::backup_gone:
      if (ready_) begin_work(out);
      return backups_.on_gone(reader);
    case Kind::backup_end:
      vouches_ |= reader.get<BackupEndBody>().whole != 0;
      return reader.finished();
    case Kind::safe: {
      reader.get<StreamHead>();
      const auto records = reader.get_all<SafeRecord>();
      return reader.finished() && keeper_.safe(records);
    }
    case Kind::safe_migration: {
      const auto head = reader.get<TableHead>();
      const auto records = reader.get_all<GoneRecord>();
      return reader.finished() && keeper_.safe_migrations(head.table, records);
    }
    default:
      return false;
  }
}

// To the keeper a message that waits for due rows is one that the network has delayed.
bool TableStateMachine::holds_back(const Envelope& envelope, Outbox& out) {
  if (held_.empty() && !tables_.any_due()) return false;
  // An ask names a book of the keeper.
  const TableId table{Reader(envelope.body).get<TableHead>().table.value % tables_.size()};
  const Rows& rows = tables_.rows(table);
  Reader reader(envelope.body);
  std::vector<Key> keys;
  if (envelope.kind == Kind::ask) {
    reader.get<AskHead>();
    keys = reader.get_all<Key>();
  } else if (envelope.kind == Kind::change && rows.options().sabotage != Sabotage::due_rows_used) {
    const RowForm& form = rows.update_form(reader.get<ChangeHead>().packed != 0);
    if (const auto records = RowRecords::read(reader, form)) keys = records->keys();
  }
  const uint64_t seeks = restore_->seek(table, keys, out);
  if (restore_->has(seeks) && !held_.contains(envelope.from)) return false;
  held_[envelope.from].emplace_back(envelope, seeks);
  return true;
}

void TableStateMachine::restore_more(Outbox& out) {
  if (restore_) restore_->go_on(out);
  if (!held_.empty()) {
    for (auto& [from, held] : held_) {
      for (; !held.empty() && restore_->has(held.front().second); held.pop_front()) {
        on_message(held.front().first, out);
      }
    }
    std::erase_if(held_, [](const auto& of_node) { return of_node.second.empty(); });
    restore_->go_on(out);
  }
  if (ready_ ? !needs_leavers_ || !restore_->whole()
             : !connected_ || !backups_.idle() || (restore_ && !restore_->ready()))
    return;
  ready_ = true;
  needs_leavers_ = restore_ && !restore_->whole() && tables_.place().leaving > 0;
  out.notify(StateReady{StateMachineId::table, rows_recovered(), needs_leavers_});
}

TableHandoverState TableStateMachine::handover_state() {
  auto own = std::make_unique<TableGeneration>();
  own->place = tables_.place();
  own->homes = tables_.homes();
  own->vouches = vouches_ && backups_.on();
  if (backups_.on() && (connected_ || !loaded_)) own->kept_by = backups_.kept_by();
  keeper_.add_held_back(kClockNever);
  for (const auto& of_worker : tables_.unreported) {
    for (const auto& [table, key] : of_worker) {
      if (tables_.rows(table).if_owned(key)) backups_.changed(table, key);
    }
  }
  own->loose.unsafe = backups_.unsafe();
  keeper_.handover_state(own->loose);
  std::ranges::stable_sort(own->loose.unsafe, {}, &RowList::value_type::first);
  own->loose.logs = backups_.take_logs();
  own->tables = tables_.take_rows();
  for (const auto& rows : own->tables) {
    rows->free_copies();
    // Without backups nobody has noted which rows changed.
    if (!own->kept_by) rows->for_each_owned([&](Key key, auto) { rows->set_changed(key); });
  }
  if (restore_) return restore_->give_back(std::move(own));
  TableHandoverState all{{}, backups_.backup_store(), 1};
  all.generations.push_back(std::move(own));
  return all;
}

}  // namespace hemiola
