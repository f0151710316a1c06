// Names that a model has learnt and that its data do not have any more.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "hemiola/io/dictionary.h"

namespace hemiola {

// Adds those of `before` that begin with `kind` ("user ") and that `names` lacks without it. Mixes
// them into `digest`, because they are now part of the data. Returns how many they are.
uint32_t keep_names(const Dictionary& before, std::string_view kind, Dictionary& names,
                    uint64_t& digest);

// For the description of the data: "; 149 users of before are in no rating". Empty: there is none.
std::string kept_text(uint32_t kept, const std::string& what, const std::string& example);

}  // namespace hemiola
