#include "tests/tables/numbered_rows.h"

#include <map>
#include <string>

#include "hemiola/table/store/partitioning.h"
#include "tests/tables/visibility_oracle.h"

namespace hemiola::oracle {
namespace {

constexpr uint64_t kSparseKeys = 2048;
constexpr uint32_t kCrowdedPartitions = 5;  // a third of the keys fall into these partitions

std::vector<Key> make_sparse_keys() {
  std::vector<Key> keys = {Key{0}, Key{UINT64_MAX}};
  Random random(1);
  while (keys.size() < kSparseKeys) {
    const uint64_t number = keys.size();
    const Key key{number % 3 == 2 ? number << 40 : random()};
    const bool crowded = table::partition_of_hash(table::hash_of(key)) < kCrowdedPartitions;
    if (number % 3 != 0 || crowded) keys.push_back(key);
  }
  return keys;
}

}  // namespace

Key key_of(const TableSpec& spec, uint64_t number) {
  if (!spec.sparse()) return Key{number};
  static const std::vector<Key> sparse_keys = make_sparse_keys();
  return sparse_keys.at(number);
}

std::vector<std::vector<float>> owned_rows(const std::vector<TableSet*>& nodes, TableId table,
                                           uint32_t count) {
  std::map<Key, std::vector<float>> found;
  for (const TableSet* node : nodes) {
    for (const PartitionView& partition : node->owned_partitions(table)) {
      for (uint32_t i = 0; i < partition.rows; ++i) {
        const std::span<const float> row = partition.row(i);
        if (found.try_emplace(partition.key(i), row.begin(), row.end()).second) continue;
        throw Violation("key " + std::to_string(partition.key(i).value) + " has two owners");
      }
    }
  }
  const TableSpec& spec = nodes[0]->model_spec(table);
  std::vector<std::vector<float>> rows;
  for (uint32_t number = 0; number < count; ++number) {
    const Key key = key_of(spec, number);
    if (auto entry = found.extract(key)) {
      rows.push_back(std::move(entry.mapped()));
    } else if (spec.sparse()) {
      initialise_row(spec, key, rows.emplace_back(spec.row_length));
    } else {
      throw Violation("row " + std::to_string(number) + " has no owner");
    }
  }
  if (found.empty()) return rows;
  throw Violation("nobody has used the key " + std::to_string(found.begin()->first.value));
}

void NumberedClient::push(TableId table, Numbers numbers, std::span<const float> deltas) {
  if (writes_in_place(table)) return client_.push(table, keys(table, numbers), deltas);
  std::vector<float> gradients;
  for (const float delta : deltas) gradients.push_back(-delta);
  client_.push(table, keys(table, numbers), gradients, {.learning_rate = 1, .step_size = 1});
}

std::span<const Key> NumberedClient::keys(TableId table, Numbers numbers) {
  keys_.clear();
  for (const Key number : numbers) keys_.push_back(key_of(spec(table), number.value));
  return keys_;
}

}  // namespace hemiola::oracle
