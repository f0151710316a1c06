// What the first lines of a file have in one of its columns, as far as it tells what the column is.
#pragma once

#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace hemiola {

using Records = std::vector<std::vector<std::string>>;

// Seconds or milliseconds since 1970, of a time from 1980 to 2100.
bool is_unix_time(double value);

class DetectedColumn {
 public:
  // The records live longer.
  DetectedColumn(const Records& records, size_t place);

  // Nearly all lines have such a value; a few may be broken.
  bool are_numbers() const { return most(numbers_); }
  // Short, and no numbers with a fraction.
  bool are_ids() const { return most(ids_); }
  // `12.3%`, `$18.57`, `1,234`
  bool are_amounts() const { return most(amounts_); }
  bool are_dates() const { return most(dates_); }
  // Such dates with a time of day.
  bool are_moments() const { return most(moments_); }
  // Seconds since 1970, or thousandths of them.
  bool are_unix_times() const { return most(unix_times_); }
  // Sentences.
  bool is_prose() const { return most(texts_); }

  // Each value stands in many lines, and there are at least two.
  bool are_classes() const;
  // Nearly each line has another one.
  bool are_names() const;
  // Numbers beyond any scale that people rate on: these count something.
  bool pass_scale() const { return 100 * beyond_scale_ > lines_; }
  // What all of many lines have; empty: they differ.
  std::string_view always() const;
  bool has(std::string_view value) const { return counts_.contains(value); }
  bool shares_value_with(const DetectedColumn& other) const;

 private:
  bool most(size_t lines) const { return lines_ > 0 && 10 * lines >= 9 * lines_; }

  size_t lines_ = 0, numbers_ = 0, ids_ = 0, amounts_ = 0, dates_ = 0, moments_ = 0,
         unix_times_ = 0, texts_ = 0, beyond_scale_ = 0;
  std::unordered_map<std::string_view, size_t> counts_;
};

}  // namespace hemiola
