#include "hemiola/storage/model_saver.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

// The first number that step() returns counts the failed nodes. In the first step it is followed by
// the rows, bytes and checksum of each shard.
constexpr size_t kNumbersPerShard = 3;
constexpr size_t kKnownBufferBytes = 1 << 20;

}  // namespace

ModelSaver::ModelSaver(std::string folder, Manifest base_manifest, JobData data,
                       const TableSet& tables, KnownText known, const FileStore& store)
    : folder_(std::move(folder)),
      manifest_(std::move(base_manifest)),
      data_(std::move(data)),
      tables_(tables),
      known_(std::move(known)),
      store_(store) {
  manifest_.tables = stored_tables(data_);
}

void ModelSaver::set_epoch(uint32_t epoch) {
  epoch_ = epoch;
  manifest_.facts.erase("epoch");
  if (epoch > 0) manifest_.facts["epoch"] = epoch;
}

uint32_t ModelSaver::epoch_in_folder() const {
  try {
    const Manifest existing = read_manifest(folder_);
    const auto epoch = existing.facts.find("epoch");
    return epoch == existing.facts.end() ? 0 : static_cast<uint32_t>(epoch->second);
  } catch (const Error&) {
    return 0;
  }
}

void ModelSaver::fence() {
  fenced_ = text_in(folder_ + "/" + std::string(kManifestFile));
  for (const std::string& name : names_in(folder_)) {
    for (const std::string_view draft : {".safetensors.part", ".txt.part", ".json.part"}) {
      const size_t at = name.find(draft);
      if (at == name.npos || name.find('-', at) == name.npos) continue;
      if (name.find_first_not_of("0123456789-", at + draft.size()) != name.npos) continue;
      std::error_code ignored;
      fs::remove(folder_ + "/" + name, ignored);
    }
  }
}

std::string ModelSaver::shard_of(size_t table, uint32_t node) const {
  const std::string& name = manifest_.tables[table].name;
  return shard_name(epoch_ > 0 ? fmt::format("{}-{}", name, epoch_) : name, node);
}

size_t ModelSaver::length() const { return result_index(data_.tables.size(), 0); }

size_t ModelSaver::result_index(size_t table, uint32_t node) const {
  return 1 + (table * tables_.place().nodes + node) * kNumbersPerShard;
}

std::vector<double> ModelSaver::step(uint32_t number, std::span<const double> sums) {
  std::vector<double> out(length());
  if (number > 0 && sums[0] > 0) {
    shards_.clear();
    drafts_.clear();
    out[0] = 1;  // pass the failure on to the following steps
    return out;
  }
  try {
    if (number == 0) {
      for (StoredTable& table : manifest_.tables) table.shards.clear();
      drafts_.clear();
      failure_.clear();
      write_shards(out);
      if (is_leader() && bytes_ == 0) write_texts();
    } else if (number == 1) {
      record_shards(sums);
      if (is_leader()) {
        draft_manifest();
        remove_old_model();
      }
    } else {
      for (const auto& shard : shards_) shard->commit();
      shards_.clear();
    }
  } catch (const Error& error) {
    failure_ = error.what();
    failure_code_ = error.code();
    shards_.clear();
    drafts_.clear();
    std::fill(out.begin(), out.end(), 0.0);
    out[0] = 1;
  }
  return out;
}

void ModelSaver::finish(std::span<const double> sums) {
  if (!failure_.empty()) throw Error("the model was not saved: " + failure_, failure_code_);
  if (sums[0] > 0 || !is_leader()) return;
  for (uint32_t n = 1; n < tables_.place().nodes; ++n) {
    for (uint32_t t = 0; t < data_.tables.size(); ++t) {
      if (is_there(folder_ + "/" + shard_of(t, n))) continue;
      drafts_.clear();
      throw Error(
          fmt::format("the model was not saved: the part of the node of rank {} did not arrive in "
                      "{}; check the free space there, and give all nodes the same --out",
                      n, folder_));
    }
  }
  for (const auto& file : drafts_) file->commit();
  drafts_.clear();
  std::error_code ignored;
  for (const std::string& file : std::exchange(old_, {})) fs::remove(file, ignored);
  bytes_ = manifest_.bytes();
}

void ModelSaver::write_shards(std::span<double> out) {
  const std::vector<ShardContent> given = std::exchange(contents_, {});
  HEMIOLA_CHECK(data_.tables.size() ==
                (given.empty() ? tables_.model_table_count() : given.size()));
  std::error_code error;
  fs::create_directories(folder_, error);
  if (error)
    throw DiskError("cannot make the folder " + folder_ + ": " + error.message(), error.value());
  const uint32_t rank = tables_.place().self.value;
  for (uint32_t t = 0; t < data_.tables.size(); ++t) {
    const ShardContent content = given.empty() ? ShardContent(tables_, TableId{t}) : given[t];
    const std::string path = folder_ + "/" + shard_of(t, rank);
    shards_.push_back(
        std::make_unique<SafetensorsWriter>(path, content.tensors(), content.metadata(), store_));
    SafetensorsWriter& file = *shards_.back();
    content.feed([&](std::span<const std::byte> bytes) { file.write(bytes); });
    file.finish();
    const auto numbers = out.subspan(result_index(t, rank), kNumbersPerShard);
    numbers[0] = content.rows();
    numbers[1] = static_cast<double>(file.bytes());
    numbers[2] = file.crc32();
  }
}

void ModelSaver::record_shards(std::span<const double> sums) {
  for (uint32_t t = 0; t < data_.tables.size(); ++t) {
    StoredTable& table = manifest_.tables[t];
    uint64_t rows = 0;
    for (uint32_t n = 0; n < tables_.place().nodes; ++n) {
      const auto numbers = sums.subspan(result_index(t, n), kNumbersPerShard);
      rows += static_cast<uint64_t>(numbers[0]);
      table.shards.push_back(
          {{shard_of(t, n), static_cast<uint64_t>(numbers[1]), static_cast<uint32_t>(numbers[2])},
           static_cast<uint32_t>(numbers[0])});
    }
    if (!table.sparse() && rows != table.rows) {
      throw Error(fmt::format("the nodes own {} rows of table `{}`, which has {}", rows, table.name,
                              table.rows));
    }
  }
}

// Removes only files that the old manifest lists, because the folder may contain the user's own
// files, and keeps those that the new model reuses. If no file names collide, the removal is
// deferred until the new model is complete.
void ModelSaver::remove_old_model() {
  const std::string path = folder_ + "/" + std::string(kManifestFile);
  old_.clear();
  if (!fs::exists(path)) return;
  if (fenced_ && *fenced_ != text_in(path)) throw Error("another node has written " + path);
  Manifest old;
  try {
    old = read_manifest(folder_);
  } catch (const Error&) {
    // Not our manifest, or a damaged one: remove it, but no files that it names.
  }
  const auto needed = manifest_.files();
  bool names_are_disjoint = !old.tables.empty();
  for (const StoredFile& file : old.files()) {
    if (std::find(needed.begin(), needed.end(), file) != needed.end()) continue;
    const auto same_name = [&](const StoredFile& n) { return n.name == file.name; };
    names_are_disjoint =
        names_are_disjoint && std::none_of(needed.begin(), needed.end(), same_name);
    old_.push_back(folder_ + "/" + file.name);
  }
  if (names_are_disjoint) return;
  std::error_code error;
  fs::remove(path, error);
  if (error) throw Error("cannot replace " + path + ": " + error.message());
  for (const std::string& file : std::exchange(old_, {})) fs::remove(file, error);
}

void ModelSaver::write_texts() {
  for (size_t t = 0; t < manifest_.tables.size(); ++t) {
    manifest_.tables[t].names = write_names(folder_, data_.tables[t], disk(), &drafts_);
  }
  if (known_) write_known();
}

void ModelSaver::draft_manifest() {
  const std::string text = to_json(manifest_);
  auto file = std::make_unique<Publisher>(folder_ + "/" + std::string(kManifestFile));
  file->write(text.data(), text.size());
  file->sync();
  drafts_.push_back(std::move(file));
}

void ModelSaver::write_known() {
  StoredFile stored{std::string(kKnownFile)};
  auto file = std::make_unique<Publisher>(folder_ + "/" + stored.name);
  std::string text;
  const auto write = [&] {
    file->write(text.data(), text.size());
    stored.bytes += text.size();
    stored.crc32 = crc32(std::as_bytes(std::span(text)), stored.crc32);
    text.clear();
  };
  known_([&](std::string_view chunk) {
    text += chunk;
    if (text.size() >= kKnownBufferBytes) write();
  });
  write();
  if (stored.bytes == 0) return;
  file->sync();
  drafts_.push_back(std::move(file));
  manifest_.known = stored;
}

}  // namespace hemiola
