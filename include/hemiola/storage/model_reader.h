// Reads a saved model. Training stores each table (matrix of parameters) as shards, one file per
// node, with rows in any order. ModelReader verifies the shards against the manifest, the file that
// lists them (manifest.h), and reassembles the table. The caller thus does not need to know how
// many nodes wrote it.
//
//   const ModelReader model("runs/movies/latest");
//   const StoredTable& table = model.table("factors");
//   const Matrix factors = model.values(table);
//   const Dictionary names = model.names(table);
//
// The rows of a table are numbered from 0, unless the table is *sparse*: it then has rows only for
// some arbitrary 64-bit ids. each_row() reads sparse tables, and tables that are larger than the
// memory:
//
//   model.each_row(model.table("items"), [&](uint64_t id, std::span<const float> values) { ... });
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "hemiola/core/memory/arena.h"
#include "hemiola/io/dictionary.h"
#include "hemiola/storage/manifest.h"

namespace hemiola {

// A dense row-major matrix that owns its memory.
struct Matrix {
  uint32_t rows = 0, columns = 0;
  Arena<float> data;  // an array of rows * columns floats, initially zero

  Matrix() = default;
  Matrix(uint32_t r, uint32_t c) : rows(r), columns(c), data(size_t{r} * c) {}
  std::span<float> row(uint32_t r) const { return {data.data() + size_t{r} * columns, columns}; }
};

// All methods throw Error, naming the file, if a file is missing, damaged or inconsistent.
class ModelReader {
 public:
  // `folder` is the directory into which a training run has written all its output, or the
  // subdirectory of it that holds the model.
  explicit ModelReader(const std::string& folder);

  const std::string& folder() const { return folder_; }  // the model's folder
  const Manifest& manifest() const { return manifest_; }
  // The directory that was passed to the constructor. If that is the directory of a whole run, it
  // may contain other files, such as summary.json with the run's results.
  const std::string& run_folder() const { return run_folder_; }

  // Throws Error, listing the existing tables, if there is no table with this name.
  const StoredTable& table(std::string_view name) const;

  // Returns the rows in the order of their numbers, without the optimiser's state. Throws Error for
  // a sparse table.
  Matrix values(const StoredTable& table) const;
  // Visits each stored row once, in no particular order and in bounded memory. `values` does not
  // include the optimiser's state, and is valid only during the call.
  using RowVisitor = std::function<void(uint64_t id, std::span<const float> values)>;
  void each_row(const StoredTable& table, const RowVisitor& visit) const;
  // Maps the names of the rows, such as words or the users' ids in the training data, to row
  // numbers. The result is empty if the rows have no names.
  Dictionary names(const StoredTable& table) const;
  // The content of known.txt, which holds what predictions need to know of the training data, such
  // as the items that each user has already rated. Empty if the model has no such file.
  std::string known() const;

 private:
  std::string folder_, run_folder_;
  Manifest manifest_;
};

}  // namespace hemiola
