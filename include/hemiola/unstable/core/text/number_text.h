// Exact conversions between numbers and text, which do not depend on the locale.
#pragma once

#include <charconv>
#include <string>
#include <string_view>
#include <system_error>

namespace hemiola {

// The shortest text that parses back to the same number.
template <class T>
std::string number_text(T value) {
  char text[40];
  return {text, std::to_chars(text, text + sizeof text, value).ptr};
}

// Returns whether the whole text is one number that fits into T. If not, `value` may have changed.
template <class T>
bool parse_all(std::string_view text, T& value) {
  const char* end = text.data() + text.size();
  const auto [at, error] = std::from_chars(text.data(), end, value);
  return at == end && error == std::errc();
}

// The number at the start of the text, or 0 if there is none. A leading plus sign is allowed.
template <class T>
T leading_number(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  T value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

}  // namespace hemiola
