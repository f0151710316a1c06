#include "data/files/cells.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <span>

#include "data/files/number.h"

namespace hemiola {
namespace {

constexpr std::string_view kBlanks = " \t";

void drop_any_prefix(std::string_view& text, std::span<const std::string_view> candidates) {
  for (const std::string_view sign : candidates) {
    if (!text.starts_with(sign)) continue;
    text.remove_prefix(sign.size());
    break;
  }
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
}

void drop_any_suffix(std::string_view& text, std::span<const std::string_view> candidates) {
  for (const std::string_view sign : candidates) {
    if (!text.ends_with(sign)) continue;
    text.remove_suffix(sign.size());
    break;
  }
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

// Accepts `1,234,567.8` and `1.234,5`. Returns false if the separators are misplaced.
bool remove_thousands_separators(std::string_view text, std::string& plain) {
  const size_t last = text.find_last_of(",.");
  const bool mixed = last != text.npos && text.find(text[last] == ',' ? '.' : ',') != text.npos;
  const char group = mixed && text[last] == ',' ? '.' : ',';
  const size_t integer_length = mixed ? last : std::min(text.find('.'), text.size());
  size_t digits = 0;
  bool grouped = false;
  for (size_t i = 0; i < integer_length; ++i) {
    if (text[i] != group) {
      plain += text[i];
      ++digits;
      continue;
    }
    if (digits == 0 || digits > 3 || (grouped && digits != 3)) return false;
    grouped = true, digits = 0;
  }
  if (grouped && digits != 3) return false;
  if (integer_length < text.size()) plain.append(".").append(text.substr(integer_length + 1));
  return true;
}

// Reads up to four digits and returns how many there were.
size_t read_digits(std::string_view text, int& value) {
  size_t n = 0;
  for (value = 0; n < text.size() && n < 4 && number::is_digit(text[n]); ++n) {
    value = 10 * value + (text[n] - '0');
  }
  return n;
}

// Three numbers with the same separator between them.
struct DateParts {
  int number[3] = {};
  size_t digits[3] = {};
  std::string_view rest;
};

bool read_date_parts(std::string_view text, DateParts& parts) {
  char separator = 0;
  for (size_t i = 0; i < 3; ++i) {
    parts.digits[i] = read_digits(text, parts.number[i]);
    text.remove_prefix(parts.digits[i]);
    if (parts.digits[i] == 0) return false;
    if (i == 2) break;
    if (text.empty() || std::string_view("-/.").find(text[0]) == text.npos) return false;
    if (i == 1 && text[0] != separator) return false;
    separator = text[0];
    text.remove_prefix(1);
  }
  parts.rest = text;
  return true;
}

}  // namespace

bool is_missing(std::string_view text) {
  constexpr std::string_view kMissing[] = {"?",   "\\N",  "NA",   "N/A",  "NaN",
                                           "nan", "null", "NULL", "None", "none"};
  if (text.empty()) return true;
  if (text.size() > 4 || number::is_digit(text[0])) return false;
  return std::ranges::contains(kMissing, text);
}

bool read_amount(std::string_view text, float& value) {
  constexpr std::string_view kSigns[] = {"$", "€", "£", "¥", "%"};
  constexpr size_t kLongest = 40;
  if (number::is_float(text, value)) return true;
  if (text.empty() || text.size() > kLongest) return false;
  const bool minus = text[0] == '-';
  if (minus) text.remove_prefix(1);
  drop_any_prefix(text, kSigns);
  drop_any_suffix(text, kSigns);
  std::string plain;
  if (text.empty() || !number::is_digit(text[0]) || !remove_thousands_separators(text, plain))
    return false;
  if (!number::is_float(plain, value)) return false;
  value = minus ? -value : value;
  return true;
}

bool is_date(std::string_view text) {
  DateParts parts;
  if (!read_date_parts(text, parts)) return false;
  const auto& [first, second, third] = parts.digits;
  const bool has_year = (first == 4 && third <= 2) || (first <= 2 && (third == 4 || third == 2));
  const std::string_view time = parts.rest;
  return has_year && second <= 2 &&
         (time.empty() ||
          ((time[0] == ' ' || time[0] == 'T') && time.size() > 1 && number::is_digit(time[1])));
}

bool read_date(std::string_view text, DateOrder order, Date& date) {
  DateParts parts;
  if (!read_date_parts(text, parts)) return false;
  const auto& [part, digits, rest] = parts;
  text = rest;
  const size_t year = order == DateOrder::year_first ? 0 : 2;
  const size_t month = order == DateOrder::month_first ? 0 : 1;
  const size_t day = 3 - year - month;
  if (digits[year] != 4 || digits[month] > 2 || digits[day] > 2) return false;
  const std::chrono::year_month_day when(std::chrono::year(part[year]),
                                         std::chrono::month(static_cast<unsigned>(part[month])),
                                         std::chrono::day(static_cast<unsigned>(part[day])));
  if (!when.ok()) return false;
  const std::chrono::sys_days days = when;
  date.day = static_cast<int32_t>(days.time_since_epoch().count());
  date.month = static_cast<uint32_t>(part[month]);
  date.weekday = std::chrono::weekday(days).iso_encoding();
  date.hour = 0, date.has_time = false;
  if (text.empty()) return true;
  if (text[0] != ' ' && text[0] != 'T') return false;
  text.remove_prefix(1);
  int hour = 0;
  const size_t n = read_digits(text, hour);
  if (n == 0 || n > 2 || hour > 23 || n == text.size() || text[n] != ':') return false;
  date.hour = static_cast<uint32_t>(hour), date.has_time = true;
  return true;
}

std::string day_text(int32_t day) {
  const std::chrono::year_month_day when{std::chrono::sys_days(std::chrono::days(day))};
  return fmt::format("{:04}-{:02}-{:02}", static_cast<int>(when.year()),
                     static_cast<unsigned>(when.month()), static_cast<unsigned>(when.day()));
}

}  // namespace hemiola
