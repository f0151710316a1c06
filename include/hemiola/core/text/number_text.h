// Numbers that are a text of their own, as in settings and names.
#pragma once

#include <charconv>
#include <string>
#include <string_view>
#include <system_error>

namespace hemiola {

// The shortest text that is read back as the same number.
template <class T>
std::string number_text(T value) {
  char text[40];
  return {text, std::to_chars(text, text + sizeof text, value).ptr};
}

// False, and `value` may have changed, unless all of the text is one number that fits.
template <class T>
bool parse_all(std::string_view text, T& value) {
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, value);
  return at == end && error == std::errc();
}

}  // namespace hemiola
