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
  uint64_t records = 0;
  bool comments = true;  // false for triples, where no line is a comment

  void add(const Gaps& next);  // appends the gaps of the following text
};

// Leave `form` unset for LIBSVM files, in which any # begins a comment.
Gaps gaps_in(std::string_view text, const std::optional<RecordForm>& form, bool comments = true);

}  // namespace hemiola
