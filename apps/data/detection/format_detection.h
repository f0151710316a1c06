// Infers what a data file contains from its first 64 kB, so that a user can train on a file without
// describing it in a job file (the configuration of a training job). The file's name is not used.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "data/files/columns.h"

namespace hemiola {

struct DetectedFormat {
  // `ratings` are lines of user, item and rating, and `clicks` are pairs of user and item.
  // `triples` are the (head, relation, tail) of a knowledge graph, `libsvm` is LIBSVM's format for
  // sparse examples, and `text` is natural language. `table` is a CSV file or similar with a label
  // column.
  enum class Content : uint8_t { ratings, clicks, triples, libsvm, text, table, unknown };

  Content content = Content::unknown;
  // Whether `content` is only a guess, because the lines also fit another format. For example,
  // three columns of numbers may be ratings or triples, and two columns of ids may be clicks or a
  // table.
  bool ambiguous = false;
  Columns columns;  // the separator, and which column holds what; not for libsvm or text
  // The same choice of columns as a value for the setting data.columns, which maps roles such as
  // "rating" to columns. Empty if the code that reads the file finds these columns by itself.
  ColumnNames named;
  // For clicks in a file that also has a numeric column: why that column was not taken for ratings,
  // as part of a message to the user, such as "is always 1".
  std::string why_not_ratings;
  // The values of the first line in the selected columns (such as user and item). For text, it
  // holds the most frequent word of over 4 bytes in the first lines, or an empty string if no such
  // word occurs at least 5 times.
  std::vector<std::string> sample_values;
  bool two_classes = false;  // for LIBSVM: at most two labels occur, each -1, 0, 1 or 2
};

// Detects the format of the file. If all ratings in the first lines are equal, it reads further to
// see whether they vary. Throws Error if the file cannot be read, is empty, is not text, or is JSON
// other than JSON Lines.
DetectedFormat detect_file_format(const std::string& path);

// Detects the format from the first bytes of a file.
DetectedFormat detect_text_format(std::string_view head);

// Whether this column name, such as "quantity", suggests timestamps or counts, and thus not
// ratings.
bool is_time_or_count_name(const std::string& name);

// Finds the columns of a file when the user has said what the file holds: clicks if `clicks` is
// set, and otherwise ratings. `asked` holds any columns that the user has named. `seen` is what
// detect_file_format() has returned for the file.
DetectedFormat detect_ratings_format(const std::string& path, const DetectedFormat& seen,
                                     const ColumnNames& asked, bool clicks);

}  // namespace hemiola
