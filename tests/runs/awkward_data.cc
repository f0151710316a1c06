#include "tests/runs/awkward_data.h"

#include <fmt/format.h>

#include <cmath>
#include <map>
#include <vector>

#include "hemiola/core/random.h"

namespace hemiola::test {
namespace {

constexpr uint32_t kClasses = 8, kKeys = 300, kFields = 39, kFieldSize = 100;

struct Row {
  uint64_t label = 0;
  std::vector<uint64_t> keys;  // may repeat
};

Row draw_row(const DataShape& shape, uint32_t mean_length, Random& random) {
  Row row;
  row.label = 2 * random.below(kClasses / 2);
  row.label += random.chance(shape.rare_classes ? 0.03 : 0.5);
  const double length = mean_length * (shape.unequal_lengths ? -std::log1p(-random.uniform()) : 1);
  while (static_cast<double>(row.keys.size()) < length) {
    // The probability of a key falls like 1 / (key + 10).
    auto key = static_cast<uint64_t>(10 * std::pow(kKeys / 10 + 1, random.uniform()) - 10);
    if (random.chance(0.5)) key = key / kClasses * kClasses + row.label;
    row.keys.push_back(shape.popular_key && random.chance(0.2) ? 0 : key);
  }
  for (uint32_t field = 0; shape.one_hot_fields && field < kFields; ++field) {
    row.keys.push_back(kKeys + kClasses + field * kFieldSize + random.below(kFieldSize));
  }
  return row;
}

// A planted parameter: a normal number that depends only on the arguments.
double planted(uint64_t key, uint64_t which) { return Random(mix(key, which)).normal(); }

std::string libsvm_line(const Row& row, RowFormat format, Random& random) {
  std::map<uint64_t, int> counts;
  for (const uint64_t key : row.keys) ++counts[key];
  std::string entries;
  double sum = random.normal();
  for (const auto& [key, count] : counts) {
    entries += fmt::format(" {}:{}", key + 1, count);
    if (key < kKeys) sum += count * (0.2 + 0.5 * planted(key, kClasses));
  }
  if (format == RowFormat::regression) return fmt::format("{:.3f}{}\n", sum, entries);
  return fmt::format("{}{}\n", format == RowFormat::two_classes ? row.label % 2 : row.label,
                     entries);
}

}  // namespace

std::string data_kind_of(RowFormat format) {
  switch (format) {
    case RowFormat::ratings:
      return "ratings";
    case RowFormat::triples:
      return "triples";
    case RowFormat::text:
      return "text";
    case RowFormat::documents:
      return "bow";
    default:
      return "libsvm";
  }
}

std::string make_awkward_data(const DataShape& shape, DataSize size, RowFormat format) {
  Random random(1);
  std::string lines;
  for (uint32_t r = 0; r < size.rows; ++r) {
    const Row row = draw_row(shape, size.mean_length, random);
    if (format == RowFormat::ratings) {
      for (const uint64_t key : row.keys) {
        const double rating = 3 + planted(key, row.label) + 0.1 * random.normal();
        lines += fmt::format("{}\t{}\t{:.2f}\n", r, key, rating);
      }
    } else if (format == RowFormat::triples) {
      for (const uint64_t key : row.keys)
        lines += fmt::format("h{}\tr{}\tt{}\n", r, row.label, key);
    } else if (format == RowFormat::text || format == RowFormat::documents) {
      for (const uint64_t key : row.keys) lines += fmt::format("w{} ", key);
      lines += "\n";
    } else {
      lines += libsvm_line(row, format, random);
    }
  }
  return lines;
}

}  // namespace hemiola::test
