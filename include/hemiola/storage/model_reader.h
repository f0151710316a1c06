// Reads a saved model. Training stores each table as shards, one per node, with rows in any order.
// ModelReader verifies the shards against the manifest (manifest.h) and reassembles the table, so
// the reader does not need to know how many nodes wrote it.
//
//   const ModelReader model("runs/movies/latest");
//   const StoredTable& table = model.table("factors");
//   const Matrix factors = model.values(table);
//   const Dictionary names = model.names(table);
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "hemiola/core/memory/arena.h"
#include "hemiola/io/dictionary.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// A matrix of its own.
struct Matrix {
  uint32_t rows = 0, columns = 0;
  Arena<float> data;

  Matrix() = default;
  Matrix(uint32_t r, uint32_t c) : rows(r), columns(c), data(size_t{r} * c) {}
  std::span<float> row(uint32_t r) const { return {data.data() + size_t{r} * columns, columns}; }
};

// A saved model. All functions throw Error, one sentence that names the file, if a file is
// missing, damaged or does not fit the others.
class ModelReader {
 public:
  // `folder`: that of the run, or of the model in it.
  explicit ModelReader(const std::string& folder);

  const std::string& folder() const { return folder_; }  // the model's folder
  const Manifest& manifest() const { return manifest_; }
  // The run's folder, which may hold other files about it.
  const std::string& run_folder() const { return run_folder_; }

  // Throws Error, which lists the tables that exist.
  const StoredTable& table(std::string_view name) const;

  // Rows in order of keys.
  Matrix values(const StoredTable& table) const;
  // Empty if the table's rows have no names; else the number of a name is that of its row.
  Dictionary names(const StoredTable& table) const;
  // What Task::known() gave in training.
  std::string known() const;

 private:
  std::string folder_, run_folder_;
  Manifest manifest_;
};

}  // namespace hemiola
