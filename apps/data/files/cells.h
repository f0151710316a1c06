// Parses the cells of a data file: numbers, dates and missing values.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace hemiola {

// Whether the cell is empty or is one of ?, \N, NA, N/A, NaN, nan, null, NULL, None and none.
bool is_missing(std::string_view text);

// Also accepts `1,234.50`, `$18.57` and `12.3 %`, which gives 12.3.
bool read_amount(std::string_view text, float& value);

enum class DateOrder : uint8_t { year_first, month_first, day_first };

struct Date {
  int32_t day = 0;       // days since 1970-01-01
  uint32_t month = 1;    // January is 1
  uint32_t weekday = 1;  // Monday is 1
  uint32_t hour = 0;
  bool has_time = false;  // the text has a time of day, from which `hour` is taken
};

// Whether the text is three numbers, optionally followed by a time. The year must come first with
// four digits, or last with two or four, so ambiguous dates such as `28/01/24` are included.
bool is_date(std::string_view text);

// Accepts `2023-05-31`, `2023/05/31 14:05`, `5/31/2023` or `31.05.2023`, depending on `order`. The
// year must have four digits.
bool read_date(std::string_view text, DateOrder order, Date& date);

// Formats a number of days since 1970-01-01, as in `2023-05-31`.
std::string day_text(int32_t day);

}  // namespace hemiola
