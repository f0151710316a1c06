// Keeps the rows of an earlier model's users, items or words that the new data lack.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "hemiola/unstable/io/dictionary.h"

namespace hemiola {

// Adds to `names` the missing names of `before` that have the prefix `kind` (such as "user "),
// without that prefix, and mixes them into `digest`. Returns how many were added.
uint32_t keep_names(const Dictionary& before, std::string_view kind, Dictionary& names,
                    uint64_t& digest);

// Returns "; 149 users of the earlier model do not occur in any rating", or "" if `kept` is 0.
std::string kept_text(uint32_t kept, const std::string& what, const std::string& example);

}  // namespace hemiola
