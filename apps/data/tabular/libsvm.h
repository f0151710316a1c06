// Reads sparse training examples from text lines `label index:value index:value ... # comment`
// (LIBSVM's format).
//
// Empty lines and comments are skipped; line ends may be LF or CRLF. Indices may come in any order
// and are sorted; an index that occurs twice in a line is an error.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "data/files/lines.h"
#include "hemiola/core/text/settings.h"
#include "hemiola/io/big_array.h"

namespace hemiola {

// A matrix in compressed sparse row (CSR) form, with one row and one label per example.
// BigArray is similar to std::vector.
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
  // Whether the arrays are memory-mapped from a cache file, which stores the parsed data for later
  // runs.
  bool on_disk() const { return index.bytes().is_mapped(); }
  // Turns off the operating system's read-ahead, so that only rows that are read or passed to
  // fetch() are loaded from disk.
  void disable_read_ahead() const;
  // Starts loading these rows from disk. It blocks only to read their positions from `offset`.
  void fetch(std::span<const Rows> rows) const;
  // Call this before reading rows that may be mapped from disk. Throws DiskError if their checksums
  // show that they are damaged.
  void check(std::span<const Rows> rows) const;

  // Lists the fields that the cache file stores (data_cache.h). verified_lazily() marks an array
  // that, if it exceeds 256 MiB, is verified range by range in check() instead of as a whole when
  // it is mapped.
  template <class Fields>
  void fields(Fields& f) {
    f.verified_lazily("offset", offset), f.verified_lazily("index", index);
    f.verified_lazily("value", value), f.verified_lazily("label", label);
    f("features", features);
  }
};

// A training set and a test set.
struct SparseSplit {
  SparseExamples train, test;
  SkippedLines skipped;  // counts the malformed lines (see LibsvmOptions::skip_bad)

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
  // For a test file: the `classes` of its training file, because the label 1 is ambiguous in a file
  // that has no other label. Without this option, the label 1 counts as positive in such a file.
  std::optional<Classes> classes;
  // Without a test file, about this share of the examples is held out as the test set.
  double hold_out = 0;
  // Lines that cannot be read are skipped and counted instead of being an error.
  bool skip_bad = false;
  // Set for a file on which a trained model makes predictions, so that LibsvmFile::skipped records
  // where the file has empty lines and comments. The predictions can then be aligned with the
  // file's lines.
  bool to_score = false;
};

// Binds the job's setting data.first_index to `o.first_index`.
void declare(Settings& s, LibsvmOptions& o);

struct LibsvmFile {
  SparseExamples examples;
  std::optional<Classes> classes;  // set if options.classify
  SkippedLines skipped;
};

// Fills `into`, which must be empty, from a training file and an optional test file. `run` executes
// the parsing tasks, possibly on several threads. Returns the classes if options.classify is set.
// Throws Error, naming the file and line, for malformed input or a file without examples.
std::optional<Classes> read_libsvm(const std::string& train, const std::string& test,
                                   const LibsvmOptions& options, const Runner& run,
                                   SparseSplit& into);
// Reads one file, and holds nothing out. The default for `run` parses in the calling thread.
LibsvmFile read_libsvm(const std::string& path, const LibsvmOptions& options = {},
                       const Runner& run = run_sequentially);

// The result of parsing one chunk (a sequence of whole lines), for callers that split the file
// themselves. The base class counts the lines and keeps parse errors.
struct LibsvmPart : PartLines {
  std::vector<uint32_t> lengths;  // entries of each row
  std::vector<float> label;       // as in the file
  // Only the first `nonzeros` entries are valid; the rest is spare capacity.
  std::vector<uint32_t> index;
  std::vector<float> value;
  size_t nonzeros = 0;
  // Whether all values in the chunk are 1.
  bool all_ones = true;
  uint32_t features = 0;
  // Up to three different labels, each with the line (from 1) where it first occurs. Three are
  // enough to report a file that has more than two classes.
  std::vector<std::pair<float, uint64_t>> labels_seen;
};
void parse_libsvm(std::string_view chunk, const LibsvmOptions& options, LibsvmPart& part);

}  // namespace hemiola
