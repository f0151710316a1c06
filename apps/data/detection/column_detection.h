// Statistics of one column in the first lines of a file, for the detection of its format.
#pragma once

#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace hemiola {

// The first lines of a file, each split into its columns.
using Records = std::vector<std::vector<std::string>>;

// Whether the value is a Unix time between 1980 and 2100, in seconds or milliseconds.
bool is_unix_time(double value);

class DetectedColumn {
 public:
  // `records` must outlive this object.
  DetectedColumn(const Records& records, size_t position);

  // The methods from here to is_prose() allow 10 % of the lines to be malformed.
  bool are_numbers() const { return most(numbers_); }
  // Values of at most 100 characters, except numbers with a decimal point or an exponent.
  bool are_ids() const { return most(ids_); }
  // Formatted numbers such as `12.3%`, `$18.57` and `1,234`.
  bool are_amounts() const { return most(amounts_); }
  bool are_dates() const { return most(dates_); }
  bool are_date_times() const { return most(date_times_); }
  bool are_unix_times() const { return most(unix_times_); }
  // Text with at least three spaces or more than 100 characters.
  bool is_prose() const { return most(texts_); }

  // There are at least 50 lines and 2 to 20 distinct values, with on average at least 5 lines each.
  bool are_classes() const;
  // There are at least 50 lines, and at least 90 % as many distinct values.
  bool are_mostly_unique() const;
  // More than 1 % of the values have a magnitude above 100, so they are probably counts.
  bool exceeds_rating_scale() const { return 100 * beyond_scale_ > lines_; }
  // The value that all lines share, if there are at least 50 lines. Otherwise it is empty.
  std::string_view constant_value() const;
  bool has(std::string_view value) const { return counts_.contains(value); }
  bool shares_value_with(const DetectedColumn& other) const;

 private:
  bool most(size_t lines) const { return lines_ > 0 && 10 * lines >= 9 * lines_; }

  // The number of all lines, and of those whose value is of each kind.
  size_t lines_ = 0, numbers_ = 0, ids_ = 0, amounts_ = 0, dates_ = 0, date_times_ = 0,
         unix_times_ = 0, texts_ = 0, beyond_scale_ = 0;
  std::unordered_map<std::string_view, size_t> counts_;
};

}  // namespace hemiola
