// Replaces parameter rows that were lost because the node that owned them has failed and no backup
// has survived, and logs a warning about the loss.
//
// The rows come from a *source* (row_source.h), which is a checkpoint. Sources have increasing
// numbers, so that the nodes can agree on the newest. Without a source, the lost rows get their
// initial values.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "hemiola/table/context.h"
#include "hemiola/table/recovery/row_source.h"

namespace hemiola::table {

class LostRows {
 public:
  // `context` is the state that the components of this node's parameter tables share. `source`
  // gives access to the checkpoints, and may be nullptr.
  LostRows(Context& context, RowSource* source) : context_(context), source_(source) {}

  // The number of the newest checkpoint that this node has; 0 if there is none.
  uint32_t newest_source() const { return source_ ? source_->newest() : 0; }
  // All nodes must use the same source: the newest that any of them has.
  void choose_source(uint32_t number) { chosen_ = number; }
  // Does the next part of the slow work of opening the source, such as verifying checksums, so that
  // the node can send heartbeats between calls. If work remains, it returns false and sets a timer
  // that fires at once, and the caller must then call it again.
  bool prepare();
  // The chosen source, or nullptr if there is none. REQUIRES: prepare() has returned true.
  RowSource* source();

  // `rows` says how many rows of the table came from backups, from the checkpoint and from initial
  // values. This adds them to the total that finish() warns about, and to the node's total over all
  // tables (TableSet::unreported_recovery), which the node reports to the node that coordinates the
  // job when it is ready to train again.
  void count(TableId table, const RowsRecovered& rows);
  // Closes the source, and logs a warning for each table that has lost rows.
  void finish();

 private:
  Context& context_;
  RowSource* const source_;
  uint32_t chosen_ = 0;  // the argument of choose_source()
  // The name of the opened source, for messages. It is unset until source() is called, and an empty
  // string if no source could be opened.
  std::optional<std::string> name_;
  std::map<std::string, RowsRecovered> by_table_;  // the totals of count(), by table name
};

}  // namespace hemiola::table
