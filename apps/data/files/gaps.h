// Finds the gaps of a data file, which are its empty lines and comments, so that output with one
// line per record can stay aligned with the input.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "data/files/records.h"

namespace hemiola {

struct Gaps {
  std::vector<uint64_t> at;  // for each gap, the number of records before it
  uint64_t records = 0;
  // Whether the file's format allows comment lines. Files of knowledge-graph triples do not.
  bool comments = true;

  void add(const Gaps& next);  // appends the gaps of the next piece of the same file
  // Counts this line (from 1) as a record even if it looks like a comment.
  void count_as_header(uint64_t line);
  // REQUIRES: no gap comes before one of these records.
  void drop_first_records(uint64_t count) {
    for (uint64_t& gap : at) gap -= count;
    records -= count;
  }
};

// Leave `form` unset for LIBSVM files, in which any # begins a comment. With a `form`, comments are
// gaps only if `comments` is true, but the lines in `more_comments` (ascending, from 1) always are.
Gaps gaps_in(std::string_view text, const std::optional<RecordForm>& form, bool comments = true,
             std::span<const uint64_t> more_comments = {});

}  // namespace hemiola
