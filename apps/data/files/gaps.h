// Finds the *gaps* of a data file, which are its empty lines and comment lines. Every other line is
// a *record*. A program that writes one output line per record can use the gaps to keep its output
// aligned with the input.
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
  uint64_t records = 0;      // the number of records (lines with data) in the text
  // Whether the file's format allows comment lines. Files of knowledge-graph triples do not.
  bool comments = true;

  void add(const Gaps& next);  // appends the gaps of the next piece of the same file
  // Makes sure that the header, which is in this line (from 1), counts as a record even if it looks
  // like a comment.
  void count_as_header(uint64_t line);
  // Stops counting the first `count` records. REQUIRES: no gap comes before one of them.
  void drop_first_records(uint64_t count) {
    for (uint64_t& gap : at) gap -= count;
    records -= count;
  }
};

// Finds the gaps in `text`. `form` describes its format, such as the separator of columns. Leave
// `form` unset for LIBSVM files, in which any # begins a comment. With a `form`, comment lines
// count as gaps only if `comments` is true, and `more_comments` lists further lines that the caller
// knows to be comments, by their numbers (from 1) in ascending order. These always count as gaps.
Gaps gaps_in(std::string_view text, const std::optional<RecordForm>& form, bool comments = true,
             std::span<const uint64_t> more_comments = {});

}  // namespace hemiola
