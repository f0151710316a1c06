// The table machine at the begin and the end of a generation, and its backups in between.
#include "hemiola/core/check.h"
#include "hemiola/table/machine.h"

namespace hemiola {

TableMachine::TableMachine(TableSet& tables, TableRestore restore) : TableMachine(tables, false) {
  restore_ = std::make_unique<Restore>(tables, streams_, std::move(restore));
  complete_ = ready_ = vouches_ = false;
}

void TableMachine::rows_were_loaded() {
  HEMIOLA_CHECK(!restore_ && !connected_);
  if (!backups_.on()) return;
  loaded_ = true;
  ready_ = vouches_ = false;
}

void TableMachine::on_notice(const Notice& notice, Instant now, Outbox& out) {
  if (std::holds_alternative<Connected>(notice)) {
    connected_ = true;
    if (loaded_) {
      for (uint32_t t = 0; t < tables_.size(); ++t) {
        const TableId table{t};
        tables_.rows(table).for_each_owned(
            [&](Key key, const float*) { backups_.changed(table, key); });
      }
      backups_.round(now, true, out);
      return restored(now, out);
    }
    if (!restore_) return out.tell(StateReady{MachineId::table});
    restore_->begin(out);
    restored(now, out);
  } else if (std::holds_alternative<JobStarted>(notice)) {
    begin_work(out);
  }
}

// Workers run, here or on a node that has heard of the start sooner and may ask for rows.
void TableMachine::begin_work(Outbox& out) {
  if (loaded_) vouches_ = true;
  if (!restore_) return;
  HEMIOLA_CHECK(ready_);
  restore_->begin_work(backups_);
  restore_.reset();
  keeper_.begin(out);
}

bool TableMachine::take_survival(const Envelope& envelope, Outbox& out) {
  Reader reader(envelope.body);
  switch (envelope.kind) {
    case Kind::backup:
      return backups_.on_backup(reader);
    case Kind::backup_gone:
      return backups_.on_gone(reader);
    case Kind::backup_end:
      vouches_ |= reader.get<BackupEndBody>().whole != 0;
      return reader.finished();
    case Kind::safe: {
      reader.get<StreamHead>();
      const auto records = reader.get_all<SafeRecord>();
      return reader.finished() && keeper_.safe(records);
    }
    case Kind::safe_gift: {
      const auto head = reader.get<TableHead>();
      const auto records = reader.get_all<GoneRecord>();
      return reader.finished() && keeper_.safe_gifts(head.table, records);
    }
    default:
      return restore_ && restore_->take(envelope, out);
  }
}

void TableMachine::restored(Instant now, Outbox& out) {
  if (ready_ || !connected_) return;
  if (!complete_) {
    restore_->go_on(out);
    if (!restore_->done()) return;
    complete_ = true;
    generation_ = restore_->number();
    rows_lost_ = restore_->lost();
    rows_recovered_ = restore_->recovered();
    restore_->ask_for_backups(backups_);
    backups_.set_additions(&restore_->additions());
    waits_ = backups_.queued_bytes() <= kMostBackups;
    backups_.round(now, true, out);
  }
  if (backups_.on() && waits_ && !backups_.idle()) return;
  ready_ = true;
  out.tell(StateReady{MachineId::table, rows_recovered_});
}

TableSalvage TableMachine::salvage() {
  TableSalvage all;
  if (restore_) all = restore_->give_back();
  if (!restore_) all.valid = generation_;
  if (!ready_ && !loaded_) return all;
  auto own = std::make_unique<TableGeneration>();
  own->number = generation_;
  own->vouches = vouches_;
  own->place = tables_.place();
  own->homes = tables_.homes();
  own->tracks = backups_.on() && (connected_ || !loaded_);
  if (restore_) {
    own->additions = restore_->additions();
    own->adopts = restore_->adopts();
  }
  keeper_.add_held_back(kClockNever);
  for (const auto& of_worker : tables_.unreported) {
    for (const auto& [table, key] : of_worker) {
      if (tables_.rows(table).owns(key)) backups_.changed(table, key);
    }
  }
  own->unsafe = backups_.unsafe();
  for (uint32_t n = 0; n < own->place.nodes; ++n) own->now.push_back(NodeId{n});
  keeper_.salvage(*own);
  own->logs = backups_.take_logs();
  own->backups = backups_.take_shelf();
  own->tables = tables_.take_rows();
  all.generations.push_back(std::move(own));
  return all;
}

}  // namespace hemiola
