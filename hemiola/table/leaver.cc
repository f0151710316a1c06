#include "hemiola/table/leaver.h"

#include "hemiola/core/check.h"

namespace hemiola {

TableLeaver::TableLeaver(TableSet& tables) { HEMIOLA_CHECK(tables.place().leaves()); }

TableLeaver::TableLeaver(TableSet& tables, TableRestore restore) : TableLeaver(tables) {
  restore_.emplace(tables, std::move(restore));
}

void TableLeaver::on(Event& event, Instant, Outbox& out) {
  if (restore_) {
    restore_->on(event, out);
    restore_->go_on(out);
  }
  const auto* notice = std::get_if<Notice>(&event);
  const bool connected = notice && std::holds_alternative<Connected>(*notice);
  if (ready_ || !(restore_ ? restore_->ready() : connected)) return;
  ready_ = true;
  out.notify(StateReady{StateMachineId::table});
}

}  // namespace hemiola
