// What a file holds, told from its first lines and not from its name.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data/files/columns.h"

namespace hemiola {

struct DetectedFormat {
  enum class Holds : uint8_t { ratings, clicks, triples, libsvm, text, table, unknown };

  Holds holds = Holds::unknown;
  // It could as well be triples, or ratings, than what it was taken for.
  bool ambiguous = false;
  Columns columns;    // of ratings, clicks, triples and tables
  ColumnNames named;  // data.columns that a reader needs to find them
  // Of clicks: why the numbers beside them are no ratings, such as "is always 1".
  std::string no_ratings;
  std::vector<std::string> first;  // by role, what the first line has; of a text a common word
  bool two_classes = false;        // of libsvm: there are two labels
};

// Throws Error when the file cannot be read, or is no text.
DetectedFormat look_at(const std::string& path);

// The same for the first bytes of a file.
DetectedFormat detect_text_format(std::string_view head);

// A column of this name holds times or counts.
bool names_no_ratings(const std::string& name);

// A file of which somebody says that it holds ratings or clicks, and perhaps in which columns.
// `seen`: what its first lines tell.
DetectedFormat detect_ratings_format(const std::string& path, const DetectedFormat& seen,
                                     const ColumnNames& asked, bool clicks);

}  // namespace hemiola
