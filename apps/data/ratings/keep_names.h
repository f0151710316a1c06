// When training starts from an earlier model but uses new data, it should keep the embedding rows
// of users, items or words that no longer occur. These functions add their names to the new data's
// dictionary, which maps names to row numbers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "hemiola/io/dictionary.h"

namespace hemiola {

// `before` holds the row names of the earlier model. For each of them that starts with the prefix
// `kind` (such as "user "), adds the rest of the name to `names` if it is missing. The added names
// are mixed into `digest`, the hash of the data and its dictionary. Returns how many were added.
uint32_t keep_names(const Dictionary& before, std::string_view kind, Dictionary& names,
                    uint64_t& digest);

// Returns a clause that tells the user how many names were kept, to be appended to the printed
// description of the data. It is empty if `kept` is 0. The arguments 149, "users" and "rating" give
// "; 149 users of the earlier model do not occur in any rating".
std::string kept_text(uint32_t kept, const std::string& what, const std::string& example);

}  // namespace hemiola
