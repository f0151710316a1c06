#include "hemiola/io/file_name.h"

#include <algorithm>
#include <climits>
#include <ranges>

#include "hemiola/error.h"
#include "hemiola/unstable/core/text/human.h"
#include "hemiola/unstable/io/untrusted.h"

namespace hemiola {
namespace {

bool is_odd(unsigned char c) { return !std::isalnum(c) && !std::string_view("-.@_").contains(c); }

}  // namespace

bool is_file_name(std::string_view text) {
  return !text.empty() && text != "." && text != ".." && text.size() <= NAME_MAX &&
         !text.contains('/') && as_one_line(text) == text;
}

bool is_stored_name(std::string_view text) { return is_file_name(text) && text[0] != '.'; }

bool is_plain_name(std::string_view text) {
  return is_stored_name(text) && text[0] != '-' && std::ranges::none_of(text, is_odd);
}

bool is_relative_path(std::string_view text) {
  return std::ranges::all_of(std::views::split(text, '/'),
                             [](auto name) { return is_file_name(std::string_view(name)); });
}

std::string as_one_line(std::string_view text) {
  std::string line = replace_control_characters(std::string(text));
  std::ranges::replace_if(line, [](char c) { return c == '\n' || c == '\t'; }, '?');
  return line;
}

void refuse_name(std::string_view text) {
  throw Error(shown(text) +
              " names no file inside a folder; leave out `..` and control characters");
}

std::string as_file_name(std::string text) {
  text.resize(std::clamp<size_t>(text.size(), 1, 100));
  std::ranges::replace_if(text, is_odd, '_');
  if (text[0] == '.' || text[0] == '-') text[0] = '_';
  return text;
}

}  // namespace hemiola
