// Reads a saved model: verifies its shards against the manifest, and reassembles its tables. Use
// each_row() for sparse tables and for those that are larger than memory.
//
//   const ModelReader model("runs/movies/latest");
//   const Matrix factors = model.values(model.table("factors"));
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "hemiola/unstable/core/memory/arena.h"
#include "hemiola/unstable/io/dictionary.h"
#include "hemiola/unstable/storage/manifest.h"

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
  // `folder` is a run's folder, or its sub-folder with the model.
  explicit ModelReader(const std::string& folder);

  const std::string& folder() const { return folder_; }  // the model's folder
  const Manifest& manifest() const { return manifest_; }
  // The folder that was passed to the constructor.
  const std::string& run_folder() const { return run_folder_; }

  // Throws Error, listing the existing tables, if there is no table with this name.
  const StoredTable& table(std::string_view name) const;

  // Returns the rows in the order of their numbers, without the optimiser's state. Throws Error for
  // a sparse table.
  Matrix values(const StoredTable& table) const;
  // Visits each stored row once, in bounded memory and always in the same order, which is that of
  // the numbers in a dense table. `values` does not include the optimiser's state, and is valid
  // only during the call.
  using RowVisitor = std::function<void(uint64_t id, std::span<const float> values)>;
  void each_row(const StoredTable& table, const RowVisitor& visit) const;
  // Maps the names of the rows to their numbers. The result is empty if the rows have no names.
  Dictionary names(const StoredTable& table) const;
  // The content of known.txt (Description::known). Empty if the model has no such file.
  std::string known() const;

 private:
  std::string folder_, run_folder_;
  Manifest manifest_;
};

}  // namespace hemiola
