// Reads LIBSVM's format, `label index:value index:value ... # comment`. Indices may come in any
// order, but not twice in a line.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "data/files/lines.h"
#include "hemiola/unstable/core/text/settings.h"
#include "hemiola/unstable/io/big_array.h"

namespace hemiola {

// A CSR matrix with one row per example.
struct SparseExamples {
  BigArray<uint64_t> offset{0};  // row r has entries offset[r] .. offset[r + 1] - 1
  BigArray<uint32_t> index;      // from 0, ascending within a row
  BigArray<float> value;         // empty if all values are 1
  BigArray<float> label;         // -1 or +1 for classes; otherwise as in the file
  uint32_t features = 0;         // largest index + 1

  size_t rows() const { return label.size(); }
  size_t nonzeros() const { return index.size(); }
  bool operator==(const SparseExamples&) const = default;

  // The rows [begin, end).
  struct Rows {
    size_t begin = 0, end = 0;
  };
  bool on_disk() const { return index.bytes().is_mapped(); }
  // Afterwards only rows that are read or passed to fetch() are loaded from disk.
  void disable_read_ahead() const;
  // Starts loading these rows from disk. It blocks only to read their positions from `offset`.
  void fetch(std::span<const Rows> rows) const;
  // Call this before reading rows that may be mapped. Throws DiskError if they are damaged.
  void check(std::span<const Rows> rows) const;

  template <class Fields>
  void fields(Fields& f) {
    f.verified_lazily("offset", offset), f.verified_lazily("index", index);
    f.verified_lazily("value", value), f.verified_lazily("label", label);
    f("features", features);
  }
};

struct SparseSplit {
  SparseExamples train, test;
  SkippedLines skipped;

  template <class Fields>
  void fields(Fields& f) {
    f("train", train), f("test", test), f("skipped", skipped);
  }
};

// How a file spells its two classes: -1 and 1, 0 and 1, or 1 and 2.
struct Classes {
  float negative = 0;
  float positive = 1;

  bool operator==(const Classes&) const = default;
};

struct LibsvmOptions {
  // The index of the first feature: 1 in LIBSVM's files, 0 in some others.
  uint32_t first_index = 1;
  // A larger index is an error.
  uint32_t max_index = std::numeric_limits<uint32_t>::max() - 1;
  // If true, labels are classes and become -1 and +1. Otherwise any finite number is kept as it is.
  bool classify = true;
  // For a test file: the classes of its training file. Without them, the label 1 counts as positive
  // in a file that has no other label.
  std::optional<Classes> classes;
  // Without a test file, about this share of the examples is held out as the test set.
  double hold_out = 0;
  bool skip_bad = false;
  // Makes LibsvmFile::skipped record the file's gaps.
  bool to_score = false;
};

void declare(Settings& s, LibsvmOptions& o);

struct LibsvmFile {
  SparseExamples examples;
  std::optional<Classes> classes;  // set if options.classify
  SkippedLines skipped;
};

// `into` must be empty, and `test` is optional. Returns the classes if options.classify is set.
// Throws Error for malformed input or a file without examples.
std::optional<Classes> read_libsvm(const std::string& train, const std::string& test,
                                   const LibsvmOptions& options, const Runner& run,
                                   SparseSplit& into);
// Reads one file, and holds nothing out.
LibsvmFile read_libsvm(const std::string& path, const LibsvmOptions& options = {},
                       const Runner& run = run_sequentially);

struct LibsvmPart : PartLines {
  std::vector<uint32_t> lengths;  // entries of each row
  std::vector<float> label;       // as in the file
  // Only the first `nonzeros` entries are valid; the rest is spare capacity.
  std::vector<uint32_t> index;
  std::vector<float> value;
  size_t nonzeros = 0;
  bool all_ones = true;
  uint32_t features = 0;
  // Up to three distinct labels and their first lines (from 1), enough to report a third class.
  std::vector<std::pair<float, uint64_t>> labels_seen;
};
void parse_libsvm(std::string_view chunk, const LibsvmOptions& options, LibsvmPart& part);

}  // namespace hemiola
