// The table state machine of a node that leaves: it hands over its rows and its updates of others'
// rows, as all nodes do when a generation begins (table/survival/restore.h), but owns nothing
// afterwards.
#pragma once

#include <optional>

#include "hemiola/table/rows/table_set.h"
#include "hemiola/table/survival/handover_state.h"
#include "hemiola/table/survival/restore.h"

namespace hemiola {

class TableLeaver : public TableSurvivor {
 public:
  // REQUIRES: tables.place().leaves(). The tables, which hold no row, outlive the machine.
  TableLeaver(TableSet& tables, TableRestore restore);
  // For tables that nobody has trained: there is nothing to hand over.
  explicit TableLeaver(TableSet& tables);

  // Tells StateReady when it has sent all that it was not asked for. It answers until it ends.
  void on(Event& event, Instant now, Outbox& out) override;

  TableHandoverState handover_state() override {
    return restore_ ? restore_->give_back(nullptr) : TableHandoverState();
  }

 private:
  std::optional<Restore> restore_;
  bool ready_ = false;
};

}  // namespace hemiola
