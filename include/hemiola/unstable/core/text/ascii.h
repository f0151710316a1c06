// Converts the case of ASCII letters. Unlike std::tolower, this does not depend on the locale, and
// it leaves the bytes of other UTF-8 characters as they are.
#pragma once

#include <string>
#include <string_view>

namespace hemiola {

inline std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = static_cast<char>(c + (c >= 'A' && c <= 'Z' ? 'a' - 'A' : 0));
  return lower;
}

}  // namespace hemiola
