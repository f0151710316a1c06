#include "tests/tables/variation.h"

#include "hemiola/core/random.h"

namespace hemiola::oracle {

void Variation::apply(TableOptions& table) const {
  if (table.placement.rotates()) return;  // these must be dense and have no optimizer
  if (sparse) table.spec.rows = 0;
  if (optimizer) table.spec.optimizer = sgd(1);
}

TableSetup Variation::setup(std::vector<TableOptions> tables, Sampling sampling) const {
  TableSetup result{std::move(tables), std::move(sampling), copies};
  if (tiny_cache) result.cache_bytes = 0;
  return result;
}

std::string Variation::describe() const {
  std::string text = tiny_cache ? "tiny cache, " : "";
  if (sparse) text += "sparse, ";
  if (optimizer) text += "optimizer, ";
  return text + (copies == 1 ? "1 copy" : "2 copies");
}

Variation random_variation(uint64_t seed, std::string_view name_of_case) {
  uint64_t stream = mix(seed, 15);
  for (const char letter : name_of_case) stream = mix(stream, static_cast<uint64_t>(letter));
  Random random(stream);
  Variation variation;
  variation.tiny_cache = random.chance(1.0 / 3);
  variation.sparse = random.chance(0.25);
  variation.optimizer = random.chance(0.2);
  variation.copies = random.chance(0.2) ? 2 : 1;
  if (random.chance(0.02)) variation.many_nodes = 9 + static_cast<uint32_t>(random.below(12));
  // Jobs with 64 nodes are rare, because each takes as long as a hundred other jobs.
  if (random.chance(0.001)) variation.many_nodes = 64;
  return variation;
}

}  // namespace hemiola::oracle
