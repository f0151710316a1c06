#include "hemiola/table/options/options.h"

#include <fmt/format.h>

#include <algorithm>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

// A partition is one row of its table, and the length of a row has 32 bits.
constexpr uint64_t kLargestPartitionBytes = 8'000'000'000;

bool cover_each_row_once(std::vector<RowPartitions> ranges, uint32_t rows) {
  std::ranges::sort(ranges, {}, &RowPartitions::first);
  uint64_t covered = 0;
  for (const RowPartitions& range : ranges) {
    if (range.first != covered || range.count == 0) return false;
    covered += range.rows;
  }
  return covered == rows;
}

}  // namespace

std::vector<TableOptions> in_partitions(const TableOptions& whole,
                                        const std::vector<RowPartitions>& ranges) {
  const TableSpec& spec = whole.spec;
  if (!cover_each_row_once(ranges, spec.rows)) {
    throw Error(
        fmt::format("the partitioned ranges of table `{}` must cover each of its {} rows once, "
                    "with at least one partition each",
                    spec.name, spec.rows));
  }
  std::vector<TableOptions> tables;
  for (const RowPartitions& range : ranges) {
    const uint64_t floats = uint64_t{range.rows_in(0)} * spec.row_length;
    if (floats * sizeof(float) > kLargestPartitionBytes) {
      throw Error(fmt::format(
          "a partition of table `{}` would take more than 8 GB; use more than {} partitions",
          spec.name, range.count));
    }
    TableOptions& table = tables.emplace_back(whole);
    table.rotated = {spec, range};
    table.spec = {range.name, range.count, static_cast<uint32_t>(floats)};
    // A backup sends the whole partition, however little of it has changed, so it should be rare.
    table.sync_interval = seconds(1);
  }
  return tables;
}

}  // namespace hemiola
