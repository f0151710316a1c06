// Reads a table of a saved model in place.
//
// The shards may be larger than the memory, so they are mapped. Their rows are unsorted, so the
// first look-up builds a hash index, which holds only positions and compares with the mapped ids.
#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <mutex>

#include "hemiola/table/store/partitioning.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/model_reader.h"
#include "python/bindings/worker.h"

namespace hemiola {
namespace {

// A row's position is its index in the concatenation of all shards. This class is thread-safe.
class MappedTable {
 public:
  // Verifies the files, which reads them once.
  MappedTable(const ModelReader& model, const std::string& name) : table_(model.table(name)) {
    for (const Shard& shard : table_.shards) open(model.folder() + "/" + shard.file.name, shard);
  }

  const StoredTable& stored() const { return table_; }
  uint64_t size() const { return size_; }

  // Copies the ids and rows from the position `first` on, and then releases the mapped pages.
  void read(uint64_t first, std::span<uint64_t> ids, std::span<float> rows) const {
    if (first > size_ || ids.size() > size_ - first) throw nb::index_error();
    for (size_t i = 0; i < ids.size(); ++i) {
      ids[i] = id_at(first + i);
      copy_row(first + i, &rows[i * table_.columns]);
    }
    for (const MappedShard& shard : shards_) shard.file->release_pages();
  }

  // If `rows` is empty, only `found` is set.
  void look_up(std::span<const uint64_t> ids, std::span<bool> found, std::span<float> rows) const {
    {
      const std::lock_guard lock(index_mutex_);
      if (index_.empty()) index_ = build_index();
    }
    for (size_t i = 0; i < ids.size(); ++i) {
      const uint32_t position = index_[cell_of(index_, ids[i])];
      found[i] = position != kFree;
      if (found[i] && !rows.empty()) copy_row(position, &rows[i * table_.columns]);
    }
  }

 private:
  static constexpr uint32_t kFree = UINT32_MAX;

  struct MappedShard {
    std::unique_ptr<SafetensorsFile> file;
    uint64_t first = 0;  // the position of the shard's first row
    const std::byte* keys = nullptr;
    const std::byte* values = nullptr;
  };

  void open(const std::string& path, const Shard& shard) {
    verify_file(path, shard.file);
    auto file = std::make_unique<SafetensorsFile>(path);
    const TensorInfo& keys = file->tensor("keys", table_.sparse() ? DType::u64 : DType::u32, 1);
    const TensorInfo& values = file->tensor("values", DType::f32, 2);
    if (keys.shape[0] != shard.rows || values.shape[0] != shard.rows ||
        values.shape[1] != table_.columns) {
      throw Error("the tensor shapes in " + path + " do not match the manifest");
    }
    const std::byte *key_data = file->data(keys).data(), *value_data = file->data(values).data();
    shards_.push_back({std::move(file), size_, key_data, value_data});
    size_ += shard.rows;
  }

  const MappedShard& shard_at(uint64_t position) const {
    return *(std::ranges::upper_bound(shards_, position, {}, &MappedShard::first) - 1);
  }

  // These use memcpy, because a tensor may be unaligned.
  uint64_t id_at(uint64_t position) const {
    const MappedShard& shard = shard_at(position);
    const size_t bytes = table_.sparse() ? sizeof(uint64_t) : sizeof(uint32_t);
    uint64_t id = 0;
    std::memcpy(&id, shard.keys + (position - shard.first) * bytes, bytes);
    return id;
  }
  void copy_row(uint64_t position, float* to) const {
    const MappedShard& shard = shard_at(position);
    const size_t bytes = table_.columns * sizeof(float);
    std::memcpy(to, shard.values + (position - shard.first) * bytes, bytes);
  }

  // Returns the id's cell, or the free one in which it belongs. The top bits of the hash choose
  // both the first cell to try and the partition, so a partition's cells are adjacent.
  size_t cell_of(const std::vector<uint32_t>& index, uint64_t id) const {
    auto cell = static_cast<size_t>(__uint128_t{table::hash_of(Key{id})} * index.size() >> 64);
    while (index[cell] != kFree && id_at(index[cell]) != id) {
      if (++cell == index.size()) cell = 0;
    }
    return cell;
  }

  std::vector<uint32_t> build_index() const {
    if (size_ >= kFree) {
      throw Error(fmt::format("table `{}` has {} rows, but look-ups allow {}; read it in batches",
                              table_.name, size_, kFree - 1));
    }
    std::vector<uint32_t> index(size_ + size_ / 2 + 1, kFree);
    for (uint32_t position = 0; position < size_; ++position) {
      const uint64_t id = id_at(position);
      if (std::exchange(index[cell_of(index, id)], position) == kFree) continue;
      throw Error(fmt::format("the files of table `{}` have the id {} twice", table_.name,
                              static_cast<int64_t>(id)));
    }
    return index;
  }

  const StoredTable table_;
  std::vector<MappedShard> shards_;
  uint64_t size_ = 0;
  mutable std::mutex index_mutex_;
  mutable std::vector<uint32_t> index_;  // open addressing; it does not change once it is built
};

void read_saved_rows(const MappedTable& table, uint64_t first, nb::handle id_array,
                     nb::handle row_array) {
  const PythonArray<uint64_t> ids(id_array);
  const PythonArray<float> rows(row_array);
  const nb::gil_scoped_release released;
  table.read(first, ids.all(), rows.exactly(ids.all().size() * table.stored().columns));
}

void look_up_saved_rows(const MappedTable& table, nb::handle id_array, nb::handle found_array,
                        nb::handle row_array) {
  const PythonArray<const uint64_t> ids(id_array);
  const PythonArray<bool> found(found_array);
  const PythonArray<float> rows(row_array);
  const size_t count = ids.all().size();
  const nb::gil_scoped_release released;
  table.look_up(ids.all(), found.exactly(count),
                rows.exactly(rows.all().empty() ? 0 : count * table.stored().columns));
}

void find_partitions(nb::handle id_array, nb::handle partition_array) {
  const PythonArray<const uint64_t> ids(id_array);
  const PythonArray<uint16_t> partitions(partition_array);
  std::ranges::transform(ids.all(), partitions.exactly(ids.all().size()).begin(), [](uint64_t id) {
    return static_cast<uint16_t>(table::partition_of_hash(table::hash_of(Key{id})));
  });
}

}  // namespace

void bind_saved_tables(nb::module_& m) {
  nb::class_<MappedTable>(m, "MappedTable")
      .def(nb::init<const ModelReader&, const std::string&>(),
           nb::call_guard<nb::gil_scoped_release>())
      .def("dim", [](const MappedTable& table) { return table.stored().columns; })
      .def("rows", [](const MappedTable& table) { return table.stored().rows; })
      .def("size", &MappedTable::size)
      .def("read", read_saved_rows)
      .def("look_up", look_up_saved_rows);
  m.def("find_partitions", find_partitions);
  m.attr("partitions") = table::kMaxPartitions;
}

}  // namespace hemiola
