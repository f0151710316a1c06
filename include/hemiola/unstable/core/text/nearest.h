// Finds the known name that a mistyped one most likely meant, for "did you mean" in error messages.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace hemiola {

// The number of insertions, deletions, substitutions and swaps of adjacent characters that turn one
// word into the other.
size_t edit_distance(std::string_view a, std::string_view b);

// The closest name in `known`, or nothing if its edit distance exceeds both 1 and a third of the
// length of `typed`. A wrong or missing prefix up to the last dot counts as a single edit, so that
// `epochs` finds the setting `train.epochs`.
std::optional<std::string> nearest_name(std::string_view typed,
                                        std::span<const std::string_view> known);

}  // namespace hemiola
