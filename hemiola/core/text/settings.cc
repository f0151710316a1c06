#include "hemiola/unstable/core/text/settings.h"

#include <algorithm>
#include <cmath>
#include <type_traits>

#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

std::vector<std::string_view> split(std::string_view list, char separator) {
  std::vector<std::string_view> parts;
  while (!list.empty()) {
    const size_t at = std::min(list.find(separator), list.size());
    parts.push_back(list.substr(0, at));
    list.remove_prefix(std::min(at + 1, list.size()));
  }
  return parts;
}

std::vector<uint32_t> parse_sizes(const std::string& key, const std::string& list) {
  std::vector<uint32_t> sizes;
  for (const std::string_view part : split(list, ',')) {
    const size_t first = std::min(part.find_first_not_of(' '), part.size());
    const std::string item(part.substr(first, part.find_last_not_of(' ') + 1 - first));
    uint32_t size = 0;
    if (!parse_all(item, size) || size == 0 || size > 65'536) {
      throw Error("`" + key + "` is \"" + list +
                  "\", but must be comma-separated numbers from 1 to 65536, such as \"256, 128\"");
    }
    sizes.push_back(size);
  }
  return sizes;
}

}  // namespace

std::string words_text(const std::vector<std::string>& words) {
  std::string text;
  for (size_t i = 0; i < words.size(); ++i) {
    if (i > 0) text += i + 1 == words.size() ? " or " : ", ";
    text += "\"" + words[i] + "\"";
  }
  return text;
}

std::string text_of(const Written& value) {
  return std::visit(
      []<class T>(const T& v) -> std::string {
        if constexpr (std::is_same_v<T, bool>) {
          return v ? "true" : "false";
        } else if constexpr (std::is_same_v<T, std::string>) {
          return v;
        } else {
          return number_text(v);
        }
      },
      value);
}

std::string shown_as_written(const Written& value) {
  const bool text = std::holds_alternative<std::string>(value);
  return text ? "the string \"" + text_of(value) + "\"" : text_of(value);
}

std::string Setting::text() const {
  return std::visit(
      [&]<class T>(const T& place) -> std::string {
        if constexpr (std::is_same_v<T, Parsed>) {
          return place.text();
        } else if constexpr (std::is_same_v<T, bool*>) {
          return *place ? "true" : "false";
        } else if constexpr (std::is_same_v<T, std::string*>) {
          return automatic_ && place->empty() ? "auto" : *place;
        } else if constexpr (std::is_same_v<T, std::vector<uint32_t>*>) {
          std::string list;
          for (const uint32_t size : *place) list += (list.empty() ? "" : ", ") + number_text(size);
          return list;
        } else if constexpr (std::is_same_v<T, Duration*>) {
          return number_text(static_cast<double>(place->ns) / 1e9);
        } else {
          return automatic_ && *place == 0 ? "auto" : number_text(*place);
        }
      },
      place_);
}

std::string Setting::wanted() const {
  const std::string unit = unit_.empty() ? "" : " (" + unit_ + ")";
  const std::string range = "from " + number_text(low_) + " to " + number_text(high_);
  switch (kind_) {
    case Kind::flag:
      return "true or false";
    case Kind::real:
      return "a number " + range + unit;
    case Kind::whole:
      return "a whole number " + range + unit;
    case Kind::table:
      return "a table such as " + (unit_.empty() ? "{ items = \"ssp(2)\" }" : unit_);
    default:
      if (or_number_) return "a number or a string";
      return words_.empty() ? "a string" : words_text(words_);
  }
}

Written Setting::typed(const std::string& text) const {
  if ((kind_ == Kind::text && !or_number_) || kind_ == Kind::table) return text;
  if (text == "true" || text == "false") return text == "true";
  int64_t whole = 0;
  if (parse_all(text, whole)) return whole;
  double real = 0;
  if (!parse_all(text, real)) return text;
  // Accept 1e6 as a whole number, because people write large ones that way.
  const bool is_whole = real == std::floor(real) && std::abs(real) < 9e15;
  if (kind_ == Kind::whole && is_whole) return static_cast<int64_t>(real);
  return real;
}

bool Setting::allows(const Written& value) const {
  const auto* text = std::get_if<std::string>(&value);
  if (automatic_ && text && *text == "auto") return true;
  if (kind_ == Kind::flag) return std::holds_alternative<bool>(value);
  if (kind_ == Kind::table) return text || std::holds_alternative<int64_t>(value);
  if (kind_ == Kind::text) {
    if (or_number_ && !text) return !std::holds_alternative<bool>(value);
    return text && (words_.empty() || std::ranges::contains(words_, *text));
  }
  const auto* whole = std::get_if<int64_t>(&value);
  const auto* real = std::get_if<double>(&value);
  if (!whole && !(real && kind_ == Kind::real)) return false;
  const double number = whole ? static_cast<double>(*whole) : *real;
  return std::isfinite(number) && number >= low_ && number <= high_;
}

void Setting::set(const Written& value, const std::string& entry) {
  const auto* text = std::get_if<std::string>(&value);
  const auto number = [&]<class N>(N) {
    if (text) return N{};  // "auto"
    const auto* whole = std::get_if<int64_t>(&value);
    return whole ? static_cast<N>(*whole) : static_cast<N>(std::get<double>(value));
  };
  std::visit(
      [&]<class T>(const T& place) {
        if constexpr (std::is_same_v<T, Parsed>) {
          place.read_entry ? place.read_entry(entry, text_of(value)) : place.read(text_of(value));
        } else if constexpr (std::is_same_v<T, bool*>) {
          *place = std::get<bool>(value);
        } else if constexpr (std::is_same_v<T, std::string*>) {
          *place = automatic_ && *text == "auto" ? "" : *text;
        } else if constexpr (std::is_same_v<T, std::vector<uint32_t>*>) {
          *place = parse_sizes(key_, *text);
        } else if constexpr (std::is_same_v<T, Duration*>) {
          *place = seconds(number(0.0));
        } else {
          *place = number(std::remove_pointer_t<T>{});
        }
      },
      place_);
}

std::optional<std::string> Setting::entry_of(std::string_view key) const {
  if (key == key_) return "";
  const size_t dot = key_.size();
  const bool entry =
      kind_ == Kind::table && key.size() > dot + 1 && key.starts_with(key_) && key[dot] == '.';
  return entry ? std::optional(std::string(key.substr(dot + 1))) : std::nullopt;
}

std::string Setting::written(const std::string& text) const {
  double number = 0;
  if (kind_ != Kind::text || (or_number_ && parse_all(text, number))) return text;
  const bool unquoted_auto = text == "auto" && !std::holds_alternative<std::string*>(place_) &&
                             !std::ranges::contains(words_, text);
  return unquoted_auto ? text : "\"" + text + "\"";
}

std::vector<std::pair<std::string, std::string>> Setting::values() const {
  if (kind_ != Kind::table) return {{key_, text()}};
  std::vector<std::pair<std::string, std::string>> all;
  for (const auto& [name, text] : std::get<Parsed>(place_).entries()) {
    all.emplace_back(key_ + "." + name, text);
  }
  return all;
}

Setting& Settings::add(std::string_view key, Setting::Place place, std::string_view effect) {
  using Shape = Setting::Kind;
  Setting& added = all_.emplace_back();
  added.key_ = key;
  added.effect_ = effect;
  added.kind_ = std::visit(
      []<class T>(const T& at) {
        if constexpr (std::is_same_v<T, Setting::Parsed>) {
          return at.entries ? Shape::table : Shape::text;
        } else {
          using V = std::remove_pointer_t<T>;
          return std::is_same_v<V, bool> ? Shape::flag
                 : std::is_same_v<V, std::string> || std::is_same_v<V, std::vector<uint32_t>>
                     ? Shape::text
                 : std::is_integral_v<V> ? Shape::whole
                                         : Shape::real;
        }
      },
      place);
  added.place_ = std::move(place);
  return added;
}

Settings::Found Settings::find(std::string_view key) {
  for (Setting& s : all_) {
    if (auto entry = s.entry_of(key)) return {&s, *entry};
  }
  return {};
}

std::string Settings::unmet(const Setting& setting) {
  for (const auto condition : split(setting.only_, ' ')) {
    const size_t at = condition.find('=');
    const std::string key(condition.substr(0, at));
    const Setting* other = find(key).setting;
    const std::string actual = other ? other->text() : "";
    std::vector<std::string> words;
    for (const auto word : split(condition.substr(at + 1), '|')) words.emplace_back(word);
    const auto matches_actual = [&](const std::string& word) {
      return actual.starts_with(word) && (actual.size() == word.size() ||
                                          actual[word.size()] == '(' || actual[word.size()] == ' ');
    };
    if (std::any_of(words.begin(), words.end(), matches_actual)) continue;
    return key + " = " + words_text(words) + ", not \"" + actual + "\"";
  }
  return "";
}

}  // namespace hemiola
