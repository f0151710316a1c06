// Records where a file has empty lines and comments. A program that writes one output line per
// record can use this to keep its output aligned with the input.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "data/files/records.h"

namespace hemiola {

struct Gaps {
  std::vector<uint64_t> at;  // for each such line, the number of records before it
  uint64_t records = 0;      // the number of records (lines with data) in the text
  bool comments = true;      // false for knowledge-graph triples, whose files have no comments

  void add(const Gaps& next);  // appends the gaps of the following text
};

// Finds the gaps in `text`. `form` describes its format, such as the separator of columns. Leave it
// unset for LIBSVM files, in which any # begins a comment.
Gaps gaps_in(std::string_view text, const std::optional<RecordForm>& form, bool comments = true);

}  // namespace hemiola
