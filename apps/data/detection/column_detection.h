// Collects statistics about one column in the first lines of a file, from which format detection
// infers what the column holds.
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
  // Examines the column with the index `place`. `records` must outlive this object.
  DetectedColumn(const Records& records, size_t place);

  // The following hold if at least 90 % of the lines have such a value, so a few may be malformed.
  bool are_numbers() const { return most(numbers_); }
  // Short values that are not fractional numbers.
  bool are_ids() const { return most(ids_); }
  // Formatted numbers such as `12.3%`, `$18.57` and `1,234`.
  bool are_amounts() const { return most(amounts_); }
  bool are_dates() const { return most(dates_); }
  // Dates with a time of day.
  bool are_moments() const { return most(moments_); }
  // Seconds since 1970, or thousandths of them.
  bool are_unix_times() const { return most(unix_times_); }
  // Sentences.
  bool is_prose() const { return most(texts_); }

  // There are at least two distinct values, and each occurs in many lines.
  bool are_classes() const;
  // Nearly every line has a different value.
  bool are_names() const;
  // More than 1 % of the numbers have a magnitude above 100, which is too large for a rating scale,
  // so they are probably counts.
  bool pass_scale() const { return 100 * beyond_scale_ > lines_; }
  // The value that all lines share, if there are many lines. Otherwise it is empty.
  std::string_view always() const;
  bool has(std::string_view value) const { return counts_.contains(value); }
  bool shares_value_with(const DetectedColumn& other) const;

 private:
  bool most(size_t lines) const { return lines_ > 0 && 10 * lines >= 9 * lines_; }

  // The number of all lines, and of those whose value is of each kind.
  size_t lines_ = 0, numbers_ = 0, ids_ = 0, amounts_ = 0, dates_ = 0, moments_ = 0,
         unix_times_ = 0, texts_ = 0, beyond_scale_ = 0;
  std::unordered_map<std::string_view, size_t> counts_;  // how often each value occurs
};

}  // namespace hemiola
