// Replaces rows of which no copy has survived, from a checkpoint or else with their initial values,
// and warns of the loss.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "hemiola/table/context.h"
#include "hemiola/table/recovery/row_source.h"

namespace hemiola::table {

class LostRows {
 public:
  // `source` may be nullptr.
  LostRows(Context& context, RowSource* source) : context_(context), source_(source) {}

  // The number of the newest checkpoint that this node has; 0 if there is none.
  uint32_t newest_source() const { return source_ ? source_->newest() : 0; }
  // All nodes must use the same source: the newest that any of them has.
  void choose_source(uint32_t number) { chosen_ = number; }
  // See RowSource::prepare(). If it returns false, it has set a timer and must be called again.
  bool prepare();
  // The chosen source, or nullptr if there is none. REQUIRES: prepare() has returned true.
  RowSource* source();

  // Adds to the totals that finish() warns about, and to TableSet::unreported_recovery.
  void count(TableId table, const RowsRecovered& rows);
  // Closes the source, and logs a warning for each table that has lost rows.
  void finish();

 private:
  Context& context_;
  RowSource* const source_;
  uint32_t chosen_ = 0;
  // It is unset until source() is called, and empty if no source could be opened.
  std::optional<std::string> name_;
  std::map<std::string, RowsRecovered> by_table_;  // the totals of count(), by table name
};

}  // namespace hemiola::table
