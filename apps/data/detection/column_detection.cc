#include "data/detection/column_detection.h"

#include <algorithm>
#include <cmath>

#include "data/files/cells.h"
#include "data/files/number.h"

namespace hemiola {
namespace {

constexpr size_t kManyLines = 50;

// Whether the text is a number with a currency sign, a percent sign or similar decoration.
bool is_amount(std::string_view text) {
  std::string plain;
  for (const char c : text) {
    if (c != '$' && c != '%' && c != ',' && c != ' ') plain += c;
  }
  for (const char* sign : {"€", "£", "¥"}) {
    const std::string_view money = sign;
    if (plain.starts_with(money)) plain.erase(0, money.size());
    if (plain.ends_with(money)) plain.resize(plain.size() - money.size());
  }
  float value = 0;
  return plain.size() < text.size() && number::is_float(plain, value);
}

}  // namespace

bool is_unix_time(double value) {
  constexpr double kFirst = 315'532'800, kLast = 4'102'444'800;
  return (value >= kFirst && value < kLast) || (value >= 1e3 * kFirst && value < 1e3 * kLast);
}

DetectedColumn::DetectedColumn(const Records& records, size_t place) : lines_(records.size()) {
  constexpr size_t kLongestId = 100, kFewestBlanks = 3;
  constexpr float kEndOfScale = 100;
  for (const std::vector<std::string>& record : records) {
    if (place >= record.size()) continue;
    const std::string_view text = record[place];
    ++counts_[text];
    float value = 0;
    if (number::is_float(text, value)) {
      ++numbers_;
      ids_ += text.size() <= kLongestId && text.find_first_of(".eE") == text.npos;
      unix_times_ += is_unix_time(value);
      beyond_scale_ += std::abs(value) > kEndOfScale;
      continue;
    }
    ids_ += text.size() <= kLongestId;
    amounts_ += is_amount(text);
    const bool date = is_date(text);
    dates_ += date;
    moments_ += date && text.find(':') != text.npos;
    const auto blanks = static_cast<size_t>(std::count(text.begin(), text.end(), ' '));
    texts_ += text.size() > kLongestId || blanks >= kFewestBlanks;
  }
}

bool DetectedColumn::are_classes() const {
  constexpr size_t kMax = 20, kLinesOfEach = 5;
  return lines_ >= kManyLines && counts_.size() > 1 && counts_.size() <= kMax &&
         lines_ >= kLinesOfEach * counts_.size();
}

bool DetectedColumn::are_names() const {
  return lines_ >= kManyLines && 10 * counts_.size() >= 9 * lines_;
}

std::string_view DetectedColumn::always() const {
  return lines_ >= kManyLines && counts_.size() == 1 ? counts_.begin()->first : "";
}

bool DetectedColumn::shares_value_with(const DetectedColumn& other) const {
  return std::any_of(counts_.begin(), counts_.end(),
                     [&](const auto& entry) { return other.has(entry.first); });
}

}  // namespace hemiola
