#include "hemiola/storage/stored_rows.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "hemiola/table/store/partitioning.h"
#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr size_t kReleaseAfterBytes = 16 << 20;

// The data may be unaligned.
template <class T>
T element_of(std::span<const std::byte> data, size_t i) {
  T element = 0;
  std::memcpy(&element, data.data() + i * sizeof(T), sizeof(T));
  return element;
}

}  // namespace

StoredRows::StoredRows(const std::string& folder, const StoredTable& table) : table_(table) {
  for (const Shard& s : table_.shards) shards_.push_back(open(folder + "/" + s.file.name, s));
  if (!table_.sparse() && !find_runs()) index_each_key();
}

StoredRows::OpenShard StoredRows::open(const std::string& path, const Shard& shard) const {
  OpenShard open{path, std::make_unique<SafetensorsFile>(path), {}, {}, {}, {}};
  const auto tensor = [&](const char* name, DType type, const std::vector<uint64_t>& shape) {
    const TensorInfo& info = open.file->tensor(name, type, shape.size());
    if (info.shape != shape) {
      throw Error(path + " does not match the manifest: `" + name + "` has a different shape");
    }
    return open.file->data(info);
  };
  open.keys = tensor("keys", table_.sparse() ? DType::u64 : DType::u32, {shard.rows});
  open.values = tensor("values", DType::f32, {shard.rows, table_.columns});
  if (table_.state_columns > 0) {
    open.state = tensor("state", DType::f32, {shard.rows, table_.state_columns});
  }
  if (!table_.sparse()) return open;
  const auto starts_from = [&](const char* name) {
    const auto counts = tensor(name, DType::u32, {table::kMaxPartitions});
    std::vector<uint64_t> starts = {0};
    for (uint32_t p = 0; p < table::kMaxPartitions; ++p)
      starts.push_back(starts.back() + element_of<uint32_t>(counts, p));
    return starts;
  };
  open.partition_starts = starts_from("partition_rows");
  if (const uint64_t rows = open.partition_starts.back(); rows != shard.rows)
    throw Error(fmt::format("{} has {} rows, but its partitions have {}", path, shard.rows, rows));
  if (!open.file->find("push_counts")) return open;
  open.push_count_starts = starts_from("partition_push_counts");
  open.push_counts = tensor("push_counts", DType::u64, {open.push_count_starts.back()});
  return open;
}

std::vector<uint64_t> StoredRows::push_counts(uint32_t partition) const {
  std::vector<uint64_t> entries;
  for (const OpenShard& shard : shards_) {
    const std::vector<uint64_t>& starts = shard.push_count_starts;
    if (starts.empty()) continue;
    for (uint64_t i = starts[partition]; i < starts[partition + 1]; ++i)
      entries.push_back(element_of<uint64_t>(shard.push_counts, i));
  }
  return entries;
}

// Together the shards have as many rows as the table, so if no row occurs twice, none is missing.
bool StoredRows::find_runs() {
  for (uint32_t s = 0; s < shards_.size(); ++s) {
    for (uint32_t i = 0; i < table_.shards[s].rows; ++i) {
      if (!runs_.add(static_cast<uint32_t>(key_at({s, i}).value), {s, i})) return false;
    }
  }
  return runs_.finish(table_.rows);
}

void StoredRows::index_each_key() {
  constexpr uint32_t kNoShard = UINT32_MAX;
  runs_ = {};
  positions_.assign(table_.rows, {kNoShard});
  for (uint32_t s = 0; s < shards_.size(); ++s) {
    for (uint32_t i = 0; i < table_.shards[s].rows; ++i) {
      const uint64_t key = key_at({s, i}).value;
      if (key >= table_.rows || positions_[key].shard != kNoShard) {
        throw Error(
            fmt::format("{} has the row {}{}", shards_[s].path, key,
                        key < table_.rows ? ", which occurs twice" : ", which is out of range"));
      }
      positions_[key] = {s, i};
    }
  }
}

void StoredRows::copy(uint32_t key, std::span<float> row) const {
  HEMIOLA_CHECK(key < table_.rows);
  copy_from(positions_.empty() ? runs_.find(key) : positions_[key], row);
}

void StoredRows::each(std::span<float> row, const Visit& visit) const {
  if (table_.sparse()) {
    for (uint32_t p = 0; p < table::kMaxPartitions; ++p) each_in_partition(p, row, visit);
    return;
  }
  for (uint32_t s = 0; s < shards_.size(); ++s) {
    for (uint32_t i = 0; i < table_.shards[s].rows; ++i) {
      copy_from({s, i}, row);
      visit(key_at({s, i}));
    }
  }
}

void StoredRows::each_in_partition(uint32_t partition, std::span<float> row,
                                   const Visit& visit) const {
  const OpenShard* holder = nullptr;
  for (uint32_t s = 0; s < shards_.size(); ++s) {
    const OpenShard& shard = shards_[s];
    const auto begin = static_cast<uint32_t>(shard.partition_starts[partition]);
    const auto end = static_cast<uint32_t>(shard.partition_starts[partition + 1]);
    if (begin == end) continue;
    if (holder) {
      throw Error(
          fmt::format("{} and {} both have partition {}", holder->path, shard.path, partition));
    }
    holder = &shard;
    std::vector<uint64_t> ids;
    for (uint32_t i = begin; i < end; ++i) {
      const Key key = key_at({s, i});
      if (table::partition_of_hash(table::hash_of(key)) != partition) {
        throw Error(fmt::format("{} has the id {} in the wrong partition", shard.path, key.value));
      }
      ids.push_back(key.value);
    }
    std::ranges::sort(ids);
    if (const auto twice = std::ranges::adjacent_find(ids); twice != ids.end()) {
      throw Error(fmt::format("{} has the id {} twice", shard.path, *twice));
    }
    for (uint32_t i = begin; i < end; ++i) {
      copy_from({s, i}, row);
      visit(key_at({s, i}));
    }
  }
}

Key StoredRows::key_at(Position position) const {
  const auto keys = shards_[position.shard].keys;
  count_read(table_.sparse() ? sizeof(uint64_t) : sizeof(uint32_t));
  return Key{table_.sparse() ? element_of<uint64_t>(keys, position.row)
                             : element_of<uint32_t>(keys, position.row)};
}

void StoredRows::copy_from(Position position, std::span<float> row) const {
  HEMIOLA_CHECK(row.size() <= table_.row_length());
  const auto take = [&](std::span<const std::byte> data, size_t length, std::span<float> out) {
    std::memcpy(out.data(), data.data() + position.row * length * sizeof(float), out.size_bytes());
  };
  const OpenShard& shard = shards_[position.shard];
  const size_t values = std::min<size_t>(row.size(), table_.columns);
  take(shard.values, table_.columns, row.first(values));
  if (row.size() > values) take(shard.state, table_.state_columns, row.subspan(values));
  count_read(row.size_bytes());
}

void StoredRows::count_read(size_t bytes) const {
  bytes_since_release_ += bytes;
  if (bytes_since_release_ < kReleaseAfterBytes) return;
  bytes_since_release_ = 0;
  for (const OpenShard& shard : shards_) shard.file->release_pages();
}

}  // namespace hemiola
