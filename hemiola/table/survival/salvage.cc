#include "hemiola/table/survival/salvage.h"

#include "hemiola/table/survival/generation.h"

namespace hemiola {

TableSalvage::TableSalvage() = default;
TableSalvage::~TableSalvage() = default;
TableSalvage::TableSalvage(TableSalvage&&) noexcept = default;
TableSalvage& TableSalvage::operator=(TableSalvage&&) noexcept = default;

std::span<const std::unique_ptr<Rows>> tables_of(const TableSalvage& salvage) {
  if (salvage.generations.empty()) return {};
  return salvage.generations.back()->tables;
}

}  // namespace hemiola
