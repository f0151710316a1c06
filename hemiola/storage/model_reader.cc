#include "hemiola/unstable/storage/model_reader.h"

#include <algorithm>
#include <filesystem>
#include <vector>

#include "hemiola/error.h"
#include "hemiola/storage/stored_rows.h"
#include "hemiola/unstable/core/text/nearest.h"
#include "hemiola/unstable/io/untrusted.h"
#include "hemiola/unstable/storage/checkpoint_folder.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {
namespace {

StoredRows verified_rows(const std::string& folder, const StoredTable& table) {
  for (const Shard& shard : table.shards) verify_file(folder + "/" + shard.file.name, shard.file);
  return StoredRows(folder, table);
}

}  // namespace

ModelReader::ModelReader(const std::string& folder) : folder_(folder), run_folder_(folder) {
  const std::string manifest(kManifestFile);
  while (folder_.size() > 1 && folder_.ends_with('/')) folder_.pop_back();
  if (!std::filesystem::exists(folder_)) throw Error("there is no folder " + folder_);
  if (std::filesystem::exists(folder_ + "/model/" + manifest)) {
    run_folder_ = folder_;
    folder_ += "/model";
    refuse_special_file(folder_);
  } else if (std::filesystem::exists(folder_ + "/" + manifest)) {
    run_folder_ = folder_;
  } else {
    throw Error("there is no saved model in " + folder_ + ": neither model/" + manifest + " nor " +
                manifest +
                " is there (a run saves its model when it ends, unless "
                "train.save is false)");
  }
  manifest_ = read_manifest(folder_);
  if (manifest_.tables.empty())
    throw Error(folder_ + " is a checkpoint of a job without tables, not a model");
  if (manifest_.averages) {
    throw Error(folder_ +
                " is a checkpoint with the replicas of workers, not a model; finish the run "
                "with `train --resume` to get one");
  }
}

const StoredTable& ModelReader::table(std::string_view name) const {
  std::vector<std::string_view> known;
  for (const StoredTable& t : manifest_.tables) {
    if (t.name == name) return t;
    known.push_back(t.name);
  }
  std::string text = "there is no table `" + std::string(name) + "` in " + folder_;
  if (const auto near = nearest_name(name, known)) {
    throw Error(text + ": did you mean `" + *near + "`?");
  }
  for (size_t i = 0; i < known.size(); ++i) {
    text += (i == 0 ? "; its tables are `" : ", `") + std::string(known[i]) + "`";
  }
  throw Error(text);
}

Matrix ModelReader::values(const StoredTable& table) const {
  if (table.sparse()) {
    throw Error("table `" + table.name +
                "` is sparse, so its rows do not form a matrix; read the tensors `keys` and "
                "`values` of its safetensors files in " +
                folder_ + ", or call ModelReader::each_row()");
  }
  // Verify the files before allocating, because a forged manifest could ask for any size.
  const StoredRows rows = verified_rows(folder_, table);
  Matrix matrix(table.rows, table.columns);
  std::vector<float> row(table.columns);
  rows.each(row, [&](Key key) {
    std::ranges::copy(row, matrix.row(static_cast<uint32_t>(key.value)).begin());
  });
  return matrix;
}

void ModelReader::each_row(const StoredTable& table, const RowVisitor& visit) const {
  const StoredRows rows = verified_rows(folder_, table);
  // Without rows, the file sizes do not limit the number of columns, which could be forged.
  if (table.rows_in_shards() == 0) return;
  std::vector<float> row(table.columns);
  if (table.sparse()) return rows.each(row, [&](Key key) { visit(key.value, row); });
  for (uint32_t key = 0; key < table.rows; ++key) {
    rows.copy(key, row);
    visit(key, row);
  }
}

std::string ModelReader::known() const {
  return manifest_.known.name.empty() ? "" : read_file(folder_, manifest_.known);
}

Dictionary ModelReader::names(const StoredTable& table) const { return read_names(folder_, table); }

}  // namespace hemiola
