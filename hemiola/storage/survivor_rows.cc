#include "hemiola/storage/survivor_rows.h"

#include <fmt/core.h>

#include <cstring>
#include <deque>

#include "hemiola/cluster/progress_log.h"
#include "hemiola/core/check.h"
#include "hemiola/io/safetensors.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/storage/names_file.h"

namespace hemiola {
namespace {

uint32_t number_at(std::span<const std::byte> numbers, size_t at) {
  uint32_t number = 0;
  std::memcpy(&number, &numbers[at * sizeof number], sizeof number);
  return number;
}

// Returns the freshest copy of each row by key, or nullptr if no survivor holds it.
std::vector<const std::byte*> freshest_rows(const std::deque<SafetensorsFile>& files, size_t table,
                                            const TableSpec& spec) {
  std::vector<const std::byte*> best(spec.rows);
  std::vector<uint32_t> freshest(spec.rows);
  for (const SafetensorsFile& file : files) {
    const auto tensor = [&](const char* name, DType type) {
      return file.data(file.tensor(name + std::to_string(table), type, 1));
    };
    const auto keys = tensor("keys.", DType::u32), fresh = tensor("freshness.", DType::u32);
    const auto rows = tensor("rows.", DType::f32);
    if (fresh.size() != keys.size() || rows.size() != keys.size() * spec.row_length) {
      throw Error("a survivor has rows of another shape");
    }
    for (size_t i = 0; i < keys.size() / sizeof(uint32_t); ++i) {
      const uint32_t key = number_at(keys, i);
      if (best.at(key) && freshest[key] >= number_at(fresh, i)) continue;
      freshest[key] = number_at(fresh, i);
      best[key] = &rows[i * spec.row_length * sizeof(float)];
    }
  }
  return best;
}

Shard write_all_rows(const std::string& folder, const TableSpec& spec,
                     const std::vector<const std::byte*>& rows) {
  const uint32_t values = spec.values(), state = spec.row_length - values;
  std::vector<TensorInfo> tensors = {{"keys", DType::u32, {spec.rows}},
                                     {"values", DType::f32, {spec.rows, values}}};
  if (state > 0) tensors.push_back({"state", DType::f32, {spec.rows, state}});
  const std::string name = shard_name(spec.name, 0);
  SafetensorsWriter file(folder + "/" + name, tensors, {{"table", spec.name}});
  for (uint32_t k = 0; k < spec.rows; ++k) file.write(std::span<const uint32_t>(&k, 1));
  std::vector<float> row(spec.row_length);
  const std::span<const float> whole(row);
  for (const auto part : {whole.first(values), whole.last(state)}) {
    for (uint32_t k = 0; k < spec.rows && !part.empty(); ++k) {
      if (rows[k]) {
        std::memcpy(row.data(), rows[k], whole.size_bytes());
      } else {
        initialise_row(spec, Key{k}, row);
      }
      file.write(part);
    }
  }
  file.commit();
  return {{name, file.bytes(), file.crc32()}, spec.rows};
}

}  // namespace

void SurvivorRows::Table::add(Key key, uint32_t fresh, std::span<const float> row) {
  keys.push_back(key.value);
  freshness.push_back(fresh);
  rows.insert(rows.end(), row.begin(), row.end());
}

void write_survivor_rows(const std::string& path, const SurvivorRows& remains) {
  std::vector<TensorInfo> tensors;
  for (size_t t = 0; t < remains.tables.size(); ++t) {
    const SurvivorRows::Table& table = remains.tables[t];
    tensors.push_back({fmt::format("keys.{}", t), DType::u32, {table.keys.size()}});
    tensors.push_back({fmt::format("freshness.{}", t), DType::u32, {table.keys.size()}});
    tensors.push_back({fmt::format("rows.{}", t), DType::f32, {table.rows.size()}});
  }
  make_folders(folder_of(path), disk());
  SafetensorsWriter file(path, tensors, {{"speaks_for", std::to_string(remains.nodes_covered)}});
  for (const SurvivorRows::Table& table : remains.tables) {
    file.write(std::span(table.keys));
    file.write(std::span(table.freshness));
    file.write(std::span(table.rows));
  }
  file.commit();
}

std::string merge_survivor_rows(const std::string& folder, const std::vector<std::string>& files,
                                Manifest manifest, const JobData& data) {
  std::deque<SafetensorsFile> remains;
  uint64_t nodes = 0;
  for (const std::string& file : files) {
    nodes += std::stoul(remains.emplace_back(file).metadata().at("speaks_for"));
  }
  if (nodes < manifest.nodes) throw Error("some rows were only on lost nodes");
  const auto newest = newest_good(folder, [](const std::string&) {});
  if (newest && newest->manifest.data == manifest.data &&
      newest->manifest.progress_log->pass() > manifest.progress_log->pass()) {
    throw Error("other nodes have gone on, and have written " + newest->path);
  }
  manifest.averages = false;
  manifest.sequence = next_sequence(folder);
  const std::string path = folder + "/" + checkpoint_name(manifest.sequence);
  if (const int error = disk().make_folder(path); error != 0) {
    throw DiskError("cannot make the folder " + path + ": " + error_text(error), error);
  }
  for (size_t t = 0; t < data.tables.size(); ++t) {
    const TableSpec& spec = data.tables[t].spec;
    manifest.tables[t].shards = {write_all_rows(path, spec, freshest_rows(remains, t, spec))};
    manifest.tables[t].names = write_names(path, data.tables[t]);
  }
  if (const int error = disk().sync_folder(folder); error != 0) {
    throw DiskError("cannot sync " + folder + ": " + error_text(error), error);
  }
  const std::string text = to_json(manifest);
  Publisher file(path + "/" + std::string(kManifestFile));
  file.write(text.data(), text.size());
  file.commit();
  return path;
}

}  // namespace hemiola
