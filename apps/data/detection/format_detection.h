// Infers what a data file contains from its first 64 kB, so that training needs no job file. The
// file's name is not used.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data/files/columns.h"

namespace hemiola {

struct DetectedFormat {
  // `clicks` are pairs of user and item. `table` is a CSV file or similar with a label column.
  enum class Content : uint8_t { ratings, clicks, triples, libsvm, text, table, unknown };

  Content content = Content::unknown;
  // The lines also fit another format, as three columns of numbers fit both ratings and triples.
  bool ambiguous = false;
  Columns columns;  // not for libsvm or text
  // `columns` as a value for data.columns. It is empty if the reader finds these columns by itself.
  ColumnNames named;
  // For clicks: why a numeric column was not taken for ratings, such as "is always 1".
  std::string why_not_ratings;
  // The first line's values in the selected columns. For text it holds a frequent word, or "".
  std::vector<std::string> sample_values;
  bool two_classes = false;  // for LIBSVM: at most two labels occur, each -1, 0, 1 or 2
};

// Reads further if all ratings in the first lines are equal. Throws Error if the file is
// unreadable, empty, not text, or JSON other than JSON Lines.
DetectedFormat detect_file_format(const std::string& path);

DetectedFormat detect_text_format(std::string_view head);

bool is_time_or_count_name(const std::string& name);

// Finds the columns when the user has said that the file holds ratings or clicks. `seen` is the
// result of detect_file_format(), and `asked` is data.columns.
DetectedFormat detect_ratings_format(const std::string& path, const DetectedFormat& seen,
                                     const ColumnNames& asked, bool clicks);

}  // namespace hemiola
