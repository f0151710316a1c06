#include "data/detection/column_detection.h"

#include <algorithm>
#include <cmath>

#include "data/files/cells.h"
#include "data/files/number.h"

namespace hemiola {
namespace {

constexpr size_t kMinLinesToJudge = 50;

bool is_amount(std::string_view text) {
  std::string plain;
  for (const char c : text) {
    if (c != '$' && c != '%' && c != ',' && c != ' ') plain += c;
  }
  for (const char* sign : {"€", "£", "¥"}) {
    const std::string_view currency = sign;
    if (plain.starts_with(currency)) plain.erase(0, currency.size());
    if (plain.ends_with(currency)) plain.resize(plain.size() - currency.size());
  }
  float value = 0;
  return plain.size() < text.size() && number::is_float(plain, value);
}

}  // namespace

bool is_unix_time(double value) {
  constexpr double kYear1980 = 315'532'800, kYear2100 = 4'102'444'800;
  return (value >= kYear1980 && value < kYear2100) ||
         (value >= 1e3 * kYear1980 && value < 1e3 * kYear2100);
}

DetectedColumn::DetectedColumn(const Records& records, size_t position) : lines_(records.size()) {
  constexpr size_t kLongestId = 100, kMinBlanksInProse = 3;
  constexpr float kMaxRating = 100;
  for (const std::vector<std::string>& record : records) {
    if (position >= record.size()) continue;
    const std::string_view text = record[position];
    ++counts_[text];
    float value = 0;
    if (number::is_float(text, value)) {
      ++numbers_;
      ids_ += text.size() <= kLongestId && text.find_first_of(".eE") == text.npos;
      unix_times_ += is_unix_time(value);
      beyond_scale_ += std::abs(value) > kMaxRating;
      continue;
    }
    ids_ += text.size() <= kLongestId;
    amounts_ += is_amount(text);
    const bool date = is_date(text);
    dates_ += date;
    date_times_ += date && text.find(':') != text.npos;
    const auto blanks = static_cast<size_t>(std::count(text.begin(), text.end(), ' '));
    texts_ += text.size() > kLongestId || blanks >= kMinBlanksInProse;
  }
}

bool DetectedColumn::are_classes() const {
  constexpr size_t kMaxDistinctClasses = 20, kMinLinesPerClass = 5;
  return lines_ >= kMinLinesToJudge && counts_.size() > 1 &&
         counts_.size() <= kMaxDistinctClasses && lines_ >= kMinLinesPerClass * counts_.size();
}

bool DetectedColumn::are_mostly_unique() const {
  return lines_ >= kMinLinesToJudge && 10 * counts_.size() >= 9 * lines_;
}

std::string_view DetectedColumn::constant_value() const {
  return lines_ >= kMinLinesToJudge && counts_.size() == 1 ? counts_.begin()->first : "";
}

bool DetectedColumn::shares_value_with(const DetectedColumn& other) const {
  return std::any_of(counts_.begin(), counts_.end(),
                     [&](const auto& entry) { return other.has(entry.first); });
}

}  // namespace hemiola
