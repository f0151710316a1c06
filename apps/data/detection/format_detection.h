// Infers what a data file contains from its first lines, so that a user can train on a file without
// writing a job file. The file's name is not used.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data/files/columns.h"

namespace hemiola {

struct DetectedFormat {
  // `clicks` are pairs of user and item; `table` is a CSV file or similar with a label column.
  enum class Holds : uint8_t { ratings, clicks, triples, libsvm, text, table, unknown };

  Holds holds = Holds::unknown;
  // The file could equally well hold ratings, or the triples (head, relation, tail) of a graph.
  bool ambiguous = false;
  Columns columns;    // the separator, and which column holds what; not for libsvm or text
  ColumnNames named;  // the data.columns settings that select these columns
  // For clicks: why the numeric column was not taken for ratings, such as "is always 1".
  std::string no_ratings;
  // The first line's values in the selected columns (such as user and item); for text, a common
  // word.
  std::vector<std::string> first;
  bool two_classes = false;  // for LIBSVM: there are exactly two labels
};

// Detects the format of the file. Throws Error if it cannot be read, or is not text.
DetectedFormat look_at(const std::string& path);

// Detects the format from the first bytes of a file.
DetectedFormat detect_text_format(std::string_view head);

// Whether a column with this name holds times or counts and not ratings.
bool names_no_ratings(const std::string& name);

// Finds the columns of a file that the user has declared to hold ratings or clicks. `asked` holds
// any columns that the user has named. `seen` is what look_at() has returned for the file.
DetectedFormat detect_ratings_format(const std::string& path, const DetectedFormat& seen,
                                     const ColumnNames& asked, bool clicks);

}  // namespace hemiola
