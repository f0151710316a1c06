#include "hemiola/storage/stored_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>

#include "hemiola/core/check.h"

namespace hemiola {
namespace {

constexpr uint64_t kNowhere = UINT64_MAX;

// Copies the start of the i-th record of `length` elements into `out`. The data may be unaligned.
template <class T>
void take(std::span<const std::byte> data, size_t i, size_t length, std::span<T> out) {
  std::memcpy(out.data(), data.data() + i * length * sizeof(T), out.size_bytes());
}

uint32_t key_at(std::span<const std::byte> keys, size_t i) {
  uint32_t key = 0;
  take(keys, i, 1, std::span(&key, 1));
  return key;
}

}  // namespace

StoredRows::StoredRows(const std::string& folder, const StoredTable& table) : table_(table) {
  for (const Shard& s : table_.shards) shards_.push_back(open(folder + "/" + s.file.name, s));
  if (!is_round_robin()) index(folder);
}

StoredRows::OpenShard StoredRows::open(const std::string& path, const Shard& shard) const {
  OpenShard open{std::make_unique<SafetensorsFile>(path), {}, {}, {}};
  const auto tensor = [&](const char* name, DType type, const std::vector<uint64_t>& shape) {
    const TensorInfo& info = open.file->tensor(name, type, shape.size());
    if (info.shape != shape) {
      throw Error(path + " does not fit the manifest: `" + name + "` has another shape");
    }
    return open.file->data(info);
  };
  open.keys = tensor("keys", DType::u32, {shard.rows});
  open.values = tensor("values", DType::f32, {shard.rows, table_.columns});
  if (table_.state_columns > 0) {
    open.state = tensor("state", DType::f32, {shard.rows, table_.state_columns});
  }
  return open;
}

bool StoredRows::is_round_robin() const {
  for (size_t s = 0; s < shards_.size(); ++s) {
    const size_t rows = table_.shards[s].rows;
    if (rows != (table_.rows + shards_.size() - 1 - s) / shards_.size()) return false;
    for (size_t i = 0; i < rows; ++i) {
      if (key_at(shards_[s].keys, i) != i * shards_.size() + s) return false;
    }
  }
  return true;
}

// The shards have as many rows as the table: if no row is there twice, none is missing.
void StoredRows::index(const std::string& folder) {
  where_.assign(table_.rows, kNowhere);
  for (uint64_t s = 0; s < shards_.size(); ++s) {
    for (uint32_t i = 0; i < table_.shards[s].rows; ++i) {
      const uint32_t key = key_at(shards_[s].keys, i);
      if (key >= table_.rows || where_[key] != kNowhere) {
        throw Error(
            fmt::format("{}/{} has the row {}{}", folder, table_.shards[s].file.name, key,
                        key < table_.rows ? ", which occurs twice" : ", which is out of range"));
      }
      where_[key] = s << 32 | i;
    }
  }
}

void StoredRows::copy(uint32_t key, std::span<float> row) const {
  HEMIOLA_CHECK(key < table_.rows && row.size() <= table_.row_length());
  const uint64_t n = shards_.size();
  const uint64_t where = where_.empty() ? key % n << 32 | key / n : where_[key];
  const OpenShard& shard = shards_[where >> 32];
  const size_t values = std::min<size_t>(row.size(), table_.columns), at = where & UINT32_MAX;
  take(shard.values, at, table_.columns, row.first(values));
  if (row.size() > values) take(shard.state, at, table_.state_columns, row.subspan(values));
}

}  // namespace hemiola
