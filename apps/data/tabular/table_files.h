// Matches the columns of a table's files, which may differ in header and column order, and samples
// their lines. The sample covers all files, because they are often sorted, for example by date.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "data/files/columns.h"
#include "data/files/lines.h"

namespace hemiola {

// The files share this many bytes for sampling, in proportion to their sizes.
constexpr size_t kTableHeadBytes = 8 << 20;

using TableRows = std::vector<std::vector<std::string>>;

struct TableSample {
  // Describes the first file.
  Columns file;
  std::vector<std::string> names;  // from the header, or else the column numbers from 1
  TableRows rows;                  // without headers, and with the first file's order of columns
  size_t lines = 0;                // the number of lines from which `rows` were drawn
};

// Throws Error if the file is empty.
TableSample sample_table(std::string_view head, const std::string& path);
// Throws Error if the files' headers do not match.
TableSample sample_table(Chunks& first, std::span<const std::string> further);

// A repeated name gets apostrophes, as in x, x' and x''.
std::vector<std::string> distinct_names(std::span<const std::string_view> header);

// Where one file has the columns of its table.
struct TableLayout {
  Columns file;
  // For each column of the file, its index in the table. These are followed by the indices of the
  // columns that the file lacks, whose values count as missing. Only JSON Lines may lack columns.
  std::vector<size_t> columns;
};

// Finds the layouts of a table's files, which must be passed in the order in which they are read.
class TableLayouts {
 public:
  // `first` describes the first file, and `names` are the distinct names of its columns.
  TableLayouts(const Columns& first, std::vector<std::string> names);

  // The layout of the file that was last passed to advance(), or else of the first file.
  const TableLayout& current() const { return current_; }

  // Moves on to a further file. If it has no header, its columns are in the order of the last
  // header. Throws Error if it has a header that does not name the table's columns.
  void advance(Chunks& file);

 private:
  bool begins_with_header(std::string_view head) const;
  std::vector<size_t> match_header(std::span<const std::string_view> header,
                                   const Chunks& file) const;

  std::vector<std::string> names_;
  bool has_names_;  // whether names_ come from a header
  TableLayout current_;
};

}  // namespace hemiola
