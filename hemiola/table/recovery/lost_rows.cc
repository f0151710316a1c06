#include "hemiola/table/recovery/lost_rows.h"

#include <fmt/format.h>

namespace hemiola::table {

bool LostRows::prepare() {
  if (name_ || source_ == nullptr || source_->prepare(chosen_)) return true;
  context_.wake_at(context_.now);
  return false;
}

RowSource* LostRows::source() {
  if (!name_) name_ = source_ ? source_->open(chosen_) : "";
  return name_->empty() ? nullptr : source_;
}

void LostRows::count(TableId table, const RowsRecovered& rows) {
  context_.tables.unreported_recovery += rows;
  by_table_[context_.tables.options(table).model().name] += rows;
}

void LostRows::finish() {
  if (source_ && name_) source_->close();
  for (const auto& [table, rows] : by_table_) {
    const auto warn = [&, &table = table](uint64_t count, const std::string& what_happened) {
      if (count > 0)
        context_.out->log(Level::warning,
                          fmt::format("{} rows of table `{}` {}", count, table, what_happened));
    };
    warn(rows.from_checkpoint, "were only on lost nodes: restored from " + name_.value_or(""));
    warn(rows.initial,
         "were only on lost nodes and are in no checkpoint, so only their initial values remain");
    warn(rows.maybe_stale,
         "were restored from older copies, and may lack later updates from the lost nodes");
  }
}

}  // namespace hemiola::table
