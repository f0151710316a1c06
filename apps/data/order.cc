#include "data/order.h"

#include <algorithm>
#include <numeric>
#include <vector>

namespace hemiola {

uint32_t renumber_by_frequency(Dictionary& names, std::initializer_list<BigArray<uint32_t>*> train,
                               std::initializer_list<BigArray<uint32_t>*> others) {
  std::vector<uint64_t> uses(names.size());
  std::vector<bool> occurs(names.size());
  for (const auto* column : train) {
    for (const uint32_t name : *column) ++uses[name], occurs[name] = true;
  }
  for (const auto* column : others) {
    for (const uint32_t name : *column) occurs[name] = true;
  }
  std::vector<uint32_t> order(names.size());
  std::iota(order.begin(), order.end(), 0U);
  std::erase_if(order, [&](uint32_t name) { return !occurs[name]; });
  std::stable_sort(order.begin(), order.end(),
                   [&](uint32_t a, uint32_t b) { return uses[a] > uses[b]; });
  Dictionary ordered;
  std::vector<uint32_t> new_id(names.size());
  uint32_t trained = 0;
  for (const uint32_t name : order) {
    new_id[name] = ordered.add(names.name(name));
    trained += uses[name] > 0;
  }
  names = std::move(ordered);
  for (const auto& columns : {train, others}) {
    for (auto* column : columns) {
      for (uint32_t& name : *column) name = new_id[name];
    }
  }
  return trained;
}

}  // namespace hemiola
