#include "models/row_labels.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/nearest.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

constexpr size_t kMaxSuggestedNames = 3;
constexpr std::string_view kUser = "user ", kItem = "item ";
static_assert(kUser.size() == kItem.size());

char lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

std::string lower(std::string_view text) {
  std::string out;
  for (const char c : text) out += lower(c);
  return out;
}

}  // namespace

RowLabels::RowLabels(const ModelReader& model, const StoredTable& table)
    : table_(table.name), rows_(table.rows), names_(model.names(table)) {
  // A fact that is out of range is ignored, because it describes another table or is forged.
  const auto number = [&](const std::string& name, uint32_t most) -> std::optional<uint32_t> {
    const auto found = model.manifest().facts.find(name);
    const bool fits =
        found != model.manifest().facts.end() && found->second >= 0 && found->second <= most;
    return fits ? std::optional(static_cast<uint32_t>(found->second)) : std::nullopt;
  };
  users_ = number("users", rows_).value_or(0);
  first_index_ = number("first_index", UINT32_MAX);
}

std::string RowLabels::label(uint32_t row) const {
  if (has_names()) return std::string(names_.name(row));
  if (first_index_) return row + 1 == rows_ ? "bias" : std::to_string(row + *first_index_);
  if (users_ == 0) return std::to_string(row);
  return row < users_ ? std::string(kUser) + std::to_string(row)
                      : fmt::format("{}{}", kItem, row - users_);
}

RowLabels::Range RowLabels::rows_of_same_kind(uint32_t row) const {
  if (users_ == 0) return {0, rows_};
  return row < users_ ? Range{0, users_} : Range{users_, rows_};
}

uint32_t RowLabels::row_of(std::string_view label) const {
  if (has_names()) return names_.find(label);
  uint32_t number = 0;
  if (first_index_) {
    if (label == "bias") return rows_ - 1;
    const bool is_feature = parse_all(label, number) && number >= *first_index_ &&
                            uint64_t{number} - *first_index_ + 1 < rows_;
    return is_feature ? number - *first_index_ : Dictionary::kNone;
  }
  const Range range = label.starts_with(kItem) ? Range{users_, rows_} : Range{0, users_};
  if (users_ == 0) {
    return parse_all(label, number) && number < rows_ ? number : Dictionary::kNone;
  }
  if (!label.starts_with(kItem) && !label.starts_with(kUser)) return Dictionary::kNone;
  if (!parse_all(label.substr(kUser.size()), number)) return Dictionary::kNone;
  return number < range.end - range.begin ? range.begin + number : Dictionary::kNone;
}

uint32_t RowLabels::find(std::string_view label) const {
  if (const uint32_t row = row_of(label); row != Dictionary::kNone) return row;
  const std::string quoted = "`" + std::string(label) + "`";
  if (has_names()) {
    if (users_ > 0) {
      const uint32_t user = names_.find(std::string(kUser).append(label)),
                     item = names_.find(std::string(kItem).append(label));
      if ((user == Dictionary::kNone) != (item == Dictionary::kNone)) return std::min(user, item);
      if (user != Dictionary::kNone) {
        throw Error(quoted + " is both a user and an item; write \"" + this->label(item) +
                    "\" or \"" + this->label(user) + "\"");
      }
    }
    throw Error("no row of table `" + table_ + "` is called " + quoted + suggestions_for(label));
  }
  if (first_index_) {
    throw Error(fmt::format(
        "{} is not a row of table `{}`: its rows are the features `{}` to `{}` and `bias`", quoted,
        table_, *first_index_, *first_index_ + rows_ - 2));
  }
  if (users_ == 0) {
    throw Error(fmt::format(
        "{} is not a row of table `{}`: its rows have no names and are numbered from 0 to {}",
        quoted, table_, rows_ - 1));
  }
  throw Error(fmt::format(
      "{} is not a row of table `{}`: its rows are `user 0` to `user {}` and `item 0` to `item {}`",
      quoted, table_, users_ - 1, rows_ - users_ - 1));
}

// Suggests first the names that differ only in case, then those that begin with `label`, and then
// those within a small edit distance. Ties go to the lower row, because its name is more common.
std::string RowLabels::suggestions_for(std::string_view label) const {
  const std::string typed = lower(label);
  const size_t max_distance = std::max<size_t>(1, label.size() / 3);
  std::vector<std::pair<size_t, uint32_t>> found;
  for (uint32_t row = 0; row < names_.size() && !typed.empty(); ++row) {
    const std::string_view name = names_.name(row);
    const bool has_prefix =
        name.size() >= typed.size() && lower(name.substr(0, typed.size())) == typed;
    const size_t longer = name.size() > typed.size() ? name.size() - typed.size() : 0;
    const size_t shorter = typed.size() > name.size() ? typed.size() - name.size() : 0;
    if (has_prefix) {
      found.emplace_back(longer == 0 ? 0 : 1, row);
    } else if (longer <= max_distance && shorter <= max_distance) {
      const size_t distance = edit_distance(typed, lower(name));
      if (distance <= max_distance) found.emplace_back(1 + distance, row);
    }
  }
  const size_t count = std::min(found.size(), kMaxSuggestedNames);
  std::partial_sort(found.begin(), found.begin() + static_cast<ptrdiff_t>(count), found.end());
  std::string text;
  for (size_t i = 0; i < count; ++i) {
    text +=
        (i == 0 ? "; similar names: `" : ", `") + std::string(names_.name(found[i].second)) + "`";
  }
  return text;
}

}  // namespace hemiola
