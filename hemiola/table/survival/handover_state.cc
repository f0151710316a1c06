#include "hemiola/table/survival/handover_state.h"

#include <algorithm>

namespace hemiola {

void Undo::apply(std::span<const std::unique_ptr<Rows>> tables) const {
  const float* value = values.data() + values.size();
  for (auto row = rows.rbegin(); row != rows.rend(); ++row) {
    std::copy_n(value -= row->size(), row->size(), row->data());
  }
  for (const auto& [table, key] : made) tables[table.value]->row_slots().drop(key);
}

std::span<const std::unique_ptr<Rows>> tables_of(const TableHandoverState& handover_state) {
  if (handover_state.generations.empty()) return {};
  return handover_state.generations.back()->tables;
}

}  // namespace hemiola
