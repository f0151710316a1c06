#include "hemiola/storage/row_match.h"

#include <fmt/format.h>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"
#include "hemiola/unstable/storage/names_file.h"

namespace hemiola {
namespace {

// A table may be saved without names if its ids are row numbers. If the current data have names,
// "user 17" then refers to the saved row 17.
uint32_t number_in(std::string_view name, const std::string& kind) {
  if (name.starts_with(kind + " ")) name.remove_prefix(kind.size() + 1);
  uint32_t number = 0;
  return parse_all(name, number) ? number : RowMatch::kNew;
}

uint32_t row_of_number(uint32_t number, const std::string& kind, const Dictionary& names) {
  const std::string text = std::to_string(number);
  const uint32_t row = names.find(kind + " " + text);
  return row == Dictionary::kNone ? names.find(text) : row;
}

// A row without a name, such as one of biases, can only match the same position within its kind.
uint32_t row_of_name(std::string_view name, uint32_t same_position, const Dictionary& names) {
  return name.empty() ? names.find(name_of_unnamed_row(same_position)) : names.find(name);
}

std::string change_text(const std::string& kind, uint32_t added, uint32_t gone) {
  if (added + gone == 0) return {};
  const bool ends_in_y = kind.ends_with('y');
  const std::string plural_name = ends_in_y ? kind.substr(0, kind.size() - 1) + "ies" : kind + "s";
  std::string text = (added == 0 ? "no" : std::to_string(added)) + " new ";
  text += added == 1 ? kind : plural_name;
  if (gone == 0) return text;
  return fmt::format("{}, {}{}", text, gone, gone == 1 ? " is gone" : " are gone");
}

}  // namespace

RowMatch::RowMatch(std::span<const RowKind> saved, const Dictionary& names, const JobTable& now)
    : rows_(now.spec.rows, kNew) {
  HEMIOLA_CHECK(saved.size() == now.kinds.size());
  uint32_t begin = 0, saved_begin = 0;        // the first row of the current kind
  uint32_t previous = 0, saved_previous = 0;  // the first row of the previous kind
  for (size_t k = 0; k < saved.size(); ++k) {
    const RowKind& kind = now.kinds[k];
    // Returns the saved position, within this kind, of the kind's current row i.
    const auto saved_position = [&](uint32_t i) -> uint32_t {
      if (kind.name.empty()) {
        const uint32_t row = rows_[previous + i];
        return row == kNew ? kNew : row - saved_previous;
      }
      if (names.size() == 0) return now.names ? number_in(now.names(begin + i), kind.name) : i;
      const uint32_t row = now.names ? row_of_name(now.names(begin + i), saved_begin + i, names)
                                     : row_of_number(i, kind.name, names);
      return row == Dictionary::kNone ? kNew : row - saved_begin;
    };
    uint32_t found = 0;
    for (uint32_t i = 0; i < kind.rows; ++i) {
      const uint32_t at = saved_position(i);
      if (at >= saved[k].rows) continue;
      rows_[begin + i] = saved_begin + at;
      ++found;
    }
    if (!kind.name.empty()) {
      const std::string text = change_text(kind.name, kind.rows - found, saved[k].rows - found);
      text_ += (text_.empty() || text.empty() ? "" : "; ") + text;
    }
    found_ += found;
    previous = begin, saved_previous = saved_begin;
    begin += kind.rows, saved_begin += saved[k].rows;
  }
}

}  // namespace hemiola
