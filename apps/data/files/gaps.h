// Lines of a file that hold no record: empty ones and comments. Whoever writes a line for each
// record can keep them apart as the file does.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "data/files/records.h"

namespace hemiola {

struct Gaps {
  std::vector<uint64_t> at;  // for each such line how many records stand before it
  uint64_t records = 0;
  bool comments = true;  // there may be such: in triples any line is a record

  void add(const Gaps& next);  // of the text behind
};

// `form`: unset for sparse examples, where any # begins a comment.
Gaps gaps_in(std::string_view text, const std::optional<RecordForm>& form, bool comments = true);

}  // namespace hemiola
