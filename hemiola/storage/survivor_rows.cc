#include "hemiola/storage/survivor_rows.h"

#include <fmt/format.h>

#include <cstring>
#include <deque>
#include <map>

#include "hemiola/cluster/work/progress_log.h"
#include "hemiola/storage/checkpoint.h"
#include "hemiola/storage/shard.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"

namespace hemiola {
namespace {

// For table T a survivor's file has the tensors `copies.T`, with one CopyRecord for each copy, and
// `rows.T`, with the copies' packed rows one after the other.
struct CopyRecord {
  uint64_t id, version, number, rows, first_key, key_step;
};
constexpr uint64_t kNumbersInRecord = sizeof(CopyRecord) / sizeof(uint64_t);

// The number of floats in a packed row. As in a PartitionView, each row of a sparse table is
// preceded by its key.
size_t packed_length(const PartitionView& view) {
  return view.row_length + (view.key_step == 0 ? sizeof(Key) / sizeof(float) : 0);
}

std::span<const float> packed_row(const PartitionView& view, uint32_t i) {
  const size_t length = packed_length(view);
  return {view.row(i).data() + view.row_length - length, length};
}

// Points the view at the packed rows that begin at `rows`.
void point_to(const float* rows, PartitionView& view) {
  view.stride = packed_length(view);
  view.chunks = {const_cast<float*>(rows) + view.stride - view.row_length};
  view.layout = {};
}

std::vector<TableSet::PartitionCopy> copies_in(const SafetensorsFile& file, size_t table,
                                               const TableSpec& spec) {
  const auto records = file.data(file.tensor(fmt::format("copies.{}", table), DType::u64, 2));
  auto rows = file.data(file.tensor(fmt::format("rows.{}", table), DType::f32, 1));
  std::vector<TableSet::PartitionCopy> copies;
  for (size_t at = 0; at + sizeof(CopyRecord) <= records.size(); at += sizeof(CopyRecord)) {
    CopyRecord record{};
    std::memcpy(&record, &records[at], sizeof record);
    PartitionView view{.number = static_cast<uint32_t>(record.number),
                       .rows = static_cast<uint32_t>(record.rows),
                       .row_length = spec.row_length,
                       .first_key = record.first_key,
                       .key_step = record.key_step};
    const size_t bytes = view.rows * packed_length(view) * sizeof(float);
    if (bytes > rows.size())
      throw Error("the rows saved by a surviving node have an unexpected shape");
    point_to(reinterpret_cast<const float*>(rows.data()), view);
    rows = rows.subspan(bytes);
    copies.push_back({static_cast<uint32_t>(record.id), record.version, std::move(view)});
  }
  return copies;
}

ShardContent newest_copies(const std::deque<SafetensorsFile>& files, size_t table,
                           const TableSpec& spec) {
  std::map<uint32_t, TableSet::PartitionCopy> newest;
  for (const SafetensorsFile& file : files) {
    for (const TableSet::PartitionCopy& copy : copies_in(file, table, spec)) {
      const auto [known, is_new] = newest.emplace(copy.id, copy);
      if (!is_new && known->second.version < copy.version) known->second = copy;
    }
  }
  if (std::to_string(newest.size()) !=
      files[0].metadata().at(fmt::format("partitions.{}", table))) {
    throw Error("some rows were only on lost nodes");
  }
  std::vector<PartitionView> views;
  for (const auto& [id, copy] : newest) views.push_back(copy.view);
  return ShardContent(spec, std::move(views));
}

Part merged_shard(const ShardContent& content, const std::deque<SafetensorsFile>& sources) {
  // The pages of the sources are released after about 16 MB of rows. This counts calls (one for
  // each row) and not written bytes, because reading the keys of a sparse table touches whole rows.
  const size_t calls_per_release = 1 + (size_t{16} << 20) * content.rows() / (1 + content.bytes());
  Part part = content.as_part(shard_name(content.table(), 0));
  part.feed = [=, &sources, feed = part.feed](const Sink& sink) {
    size_t calls = 0;
    feed([&](std::span<const std::byte> bytes) {
      sink(bytes);
      if (++calls % calls_per_release != 0) return;
      for (const SafetensorsFile& source : sources) source.release_pages();
    });
  };
  return part;
}

}  // namespace

uint64_t SurvivorTable::bytes() const {
  uint64_t floats = 0;
  for (const auto& copy : copies) floats += copy.view.rows * packed_length(copy.view);
  return floats * sizeof(float);
}

void SurvivorTable::detach() {
  for (TableSet::PartitionCopy& copy : copies) {
    if (copy.view.rows == 0) continue;
    auto rows = std::make_shared<std::vector<float>>();
    rows->reserve(copy.view.rows * packed_length(copy.view));
    for (uint32_t i = 0; i < copy.view.rows; ++i) {
      const auto row = packed_row(copy.view, i);
      rows->insert(rows->end(), row.begin(), row.end());
    }
    point_to(rows->data(), copy.view);
    copy.view.memory = std::move(rows);
  }
}

void write_survivor_rows(const std::string& path, std::span<const SurvivorTable> tables,
                         const std::atomic<bool>& cancelled) {
  std::vector<TensorInfo> tensors;
  TextPairs metadata;
  for (size_t t = 0; t < tables.size(); ++t) {
    tensors.push_back(
        {fmt::format("copies.{}", t), DType::u64, {tables[t].copies.size(), kNumbersInRecord}});
    tensors.push_back({fmt::format("rows.{}", t), DType::f32, {tables[t].bytes() / sizeof(float)}});
    metadata[fmt::format("partitions.{}", t)] = std::to_string(tables[t].partitions);
  }
  make_folders(folder_of(path), disk());
  SafetensorsWriter file(path, tensors, metadata);
  for (const SurvivorTable& table : tables) {
    for (const auto& [id, version, view] : table.copies) {
      const CopyRecord record{id, version, view.number, view.rows, view.first_key, view.key_step};
      file.write(std::as_bytes(std::span(&record, 1)));
    }
    for (const TableSet::PartitionCopy& copy : table.copies) {
      if (cancelled) throw Error("the job has continued");
      for (uint32_t i = 0; i < copy.view.rows; ++i) file.write(packed_row(copy.view, i));
    }
  }
  file.commit();
}

std::string merge_survivor_rows(const std::string& folder, const std::vector<std::string>& files,
                                Manifest manifest, Bytes position, const JobData& data) {
  const std::deque<SafetensorsFile> survivor_files(files.begin(), files.end());
  Snapshot snapshot{.parts = parts_with_names(data)};
  snapshot.parts.push_back(Part::in_memory(kPositionPart, {std::move(position)}));
  for (size_t t = 0; t < data.tables.size(); ++t) {
    snapshot.parts.push_back(
        merged_shard(newest_copies(survivor_files, t, data.tables[t].spec), survivor_files));
  }
  const auto newest = newest_good(folder, [](const std::string&) {});
  if (newest && newest->manifest.data == manifest.data &&
      newest->manifest.progress_log->pass() > manifest.progress_log->pass()) {
    throw Error("other nodes have continued training and written the newer checkpoint " +
                newest->path);
  }
  manifest.averages = false;
  return write_checkpoint_alone(folder, std::move(manifest), snapshot);
}

}  // namespace hemiola
