#include "hemiola/runtime/loops/grid.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace hemiola::runtime {

BlockPlan plan_grid(const Declarations& declared, TableId rows, TableId columns,
                    std::span<const uint32_t> examples) {
  const auto& row_partitions = declared.table(rows).details.partitions;
  const auto& column_partitions = declared.table(columns).details.partitions;
  if (rows.value != 0 || columns.value != 1 || row_partitions.size() != 1 ||
      column_partitions.size() != 1) {
    throw Error(
        "grid() must be given the first two declared tables, in order, and both need `partitions`");
  }
  const uint32_t height = row_partitions[0].count, width = column_partitions[0].count;
  if (examples.size() != size_t{height} * width) {
    throw Error(
        fmt::format("a grid of {} by {} partitions needs {} example counts, one per block, not {}",
                    height, width, size_t{height} * width, examples.size()));
  }
  BlockPlan plan;
  for (uint32_t b = 0; b < examples.size(); ++b) {
    plan.blocks.push_back({examples[b], b / width, height + b % width});
  }
  // Moving a partition costs about as much as four examples for each of its rows.
  plan.min_examples_to_move = 4 * row_partitions[0].rows_in(0);
  return plan;
}

void require_distinct_pairs_of_groups(const BlockPlan& plan) {
  std::vector<std::pair<uint32_t, uint32_t>> pairs;
  for (const BlockSpec& block : plan.blocks) {
    if (block.row_group == BlockSpec::kNoGroup || block.column_group == BlockSpec::kNoGroup) return;
    pairs.emplace_back(block.row_group, block.column_group);
  }
  std::ranges::sort(pairs);
  const auto twice = std::ranges::adjacent_find(pairs);
  if (twice == pairs.end()) return;
  throw Error(
      fmt::format("for_each_block(): two blocks of the plan have row group {} and column group {}; "
                  "join them into one block",
                  twice->first, twice->second));
}

PartitionRows Grid::partition(const Block& block, TableId table) const {
  const DeclaredTable& declared = declared_.table(table);
  const auto& ranges = declared.details.partitions;
  const auto& first_ranges = declared_.table(TableId{0}).details.partitions;
  const auto partition_of = [&](uint32_t index) {
    const BlockSpec& spec = plan_.blocks[index];
    return Key{table.value == 0 ? spec.row_group : spec.column_group - first_ranges[0].count};
  };
  if (declared.exactly_once) {
    throw Error(fmt::format("`{}` is exactly_once: use push() in blocks(), not partition()",
                            declared.spec.name));
  }
  if (table.value > 1 || ranges.size() != 1 || first_ranges.size() != 1 ||
      partition_of(block.index()).value >= ranges[0].count) {
    throw Error(fmt::format("partition() of `{}` needs a plan that grid() created for that table",
                            declared.spec.name));
  }
  const Key partition = partition_of(block.index());
  const uint32_t count = ranges[0].count;
  Parameters& parameters = block.parameters();
  PartitionRows rows;
  if (declared_.rotates()) {
    const Key later = partition_of(block.work().last_known.value_or(block.index()));
    parameters.prefetch(table, std::array{partition, later}, 0, 1);
    parameters.rows(table, {&partition, 1}, Access::write, {&rows.base_, 1});
    rows.stride_ = declared.spec.row_length;
  } else if (const auto direct = parameters.direct(table)) {
    rows.base_ = direct->base + partition.value * direct->stride;
    rows.stride_ = count * direct->stride;
  } else {
    std::vector<Key> keys(ranges[0].rows_in(static_cast<uint32_t>(partition.value)));
    for (uint32_t i = 0; i < keys.size(); ++i) keys[i] = Key{i * count + partition.value};
    rows.scattered_.resize(keys.size());
    parameters.rows(table, keys, Access::write, rows.scattered_);
  }
  return rows;
}

}  // namespace hemiola::runtime
