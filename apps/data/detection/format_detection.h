// Infers what a data file contains from its first lines, so that a user can train on a file without
// writing a job. The file's name is not used.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data/files/columns.h"

namespace hemiola {

struct DetectedFormat {
  enum class Holds : uint8_t { ratings, clicks, triples, libsvm, text, table, unknown };

  Holds holds = Holds::unknown;
  // The file could equally well hold ratings, or the triples (head, relation, tail) of a graph.
  bool ambiguous = false;
  Columns columns;    // of ratings, clicks, triples and tables
  ColumnNames named;  // the data.columns settings that select these columns
  // For clicks, which are pairs of user and item without a rating: why the numeric column was not
  // taken for ratings, such as "is always 1".
  std::string no_ratings;
  std::vector<std::string> first;  // the first line's value for each role; for text, a common word
  bool two_classes = false;        // for LIBSVM: there are exactly two labels
};

// Throws Error when the file cannot be read, or is no text.
DetectedFormat look_at(const std::string& path);

// Detects the format from the first bytes of a file.
DetectedFormat detect_text_format(std::string_view head);

// Whether a column with this name holds times or counts and not ratings.
bool names_no_ratings(const std::string& name);

// For a file that the user has declared to hold ratings or clicks, possibly in the columns `asked`.
// `seen` is the result of automatic detection.
DetectedFormat detect_ratings_format(const std::string& path, const DetectedFormat& seen,
                                     const ColumnNames& asked, bool clicks);

}  // namespace hemiola
