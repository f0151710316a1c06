#include "hemiola/table/survival/salvage.h"

#include <algorithm>

namespace hemiola {

void Undo::apply(std::span<const std::unique_ptr<Rows>> tables) const {
  const float* value = values.data() + values.size();
  for (auto row = rows.rbegin(); row != rows.rend(); ++row) {
    std::copy_n(value -= row->size(), row->size(), row->data());
  }
  for (const auto& [table, key] : made) tables[table.value]->shelf().drop(key);
}

std::span<const std::unique_ptr<Rows>> tables_of(const TableSalvage& salvage) {
  if (salvage.generations.empty()) return {};
  return salvage.generations.back()->tables;
}

}  // namespace hemiola
