#include "data/detection/column_detection.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

Records column(const std::vector<std::string>& values, int times = 1) {
  Records records;
  for (int i = 0; i < times; ++i) {
    for (const std::string& value : values) records.push_back({value});
  }
  return records;
}

TEST(ColumnDetectionTest, Amounts_have_a_currency_a_percent_sign_or_a_comma) {
  EXPECT_TRUE(DetectedColumn(column({"12.3%", "$18.57", "1,234", "-5 €", "£3"}), 0).are_amounts());
  EXPECT_FALSE(DetectedColumn(column({"12.3", "18"}), 0).are_amounts());
  EXPECT_FALSE(DetectedColumn(column({"a,b", "100% wool", "%", ""}), 0).are_amounts());
}

TEST(ColumnDetectionTest, Dates_and_times_are_recognised_in_several_formats) {
  const auto dates = [](const char* text) { return DetectedColumn(column({text}), 0).are_dates(); };
  for (const char* date : {"1997-09-20 03:05:10", "1997-09-20T03:05:10Z", "28/01/2024", "1.2.24"}) {
    EXPECT_TRUE(dates(date)) << date;
  }
  for (const char* other : {"1997", "1-2", "555-12-3456", "B003L2P8ZG", "1.2.3.4", "1997-09/20"}) {
    EXPECT_FALSE(dates(other)) << other;
  }
  EXPECT_TRUE(DetectedColumn(column({"1997-09-20 03:05"}), 0).are_date_times());
  EXPECT_FALSE(DetectedColumn(column({"1997-09-20"}), 0).are_date_times());
  EXPECT_TRUE(DetectedColumn(column({"874724710", "874724710123"}), 0).are_unix_times());
  EXPECT_FALSE(DetectedColumn(column({"242", "5000000000"}), 0).are_unix_times());
}

TEST(ColumnDetectionTest, Classes_repeat_names_are_unique_and_constants_are_neither) {
  std::vector<std::string> names;
  for (int i = 0; i < 100; ++i) names.push_back("n" + std::to_string(i));
  const Records many = column(names), few = column({"yes", "no"}, 50), one = column({"1"}, 100);
  EXPECT_TRUE(DetectedColumn(many, 0).are_mostly_unique());
  EXPECT_FALSE(DetectedColumn(many, 0).are_classes());
  EXPECT_TRUE(DetectedColumn(few, 0).are_classes());
  EXPECT_FALSE(DetectedColumn(few, 0).are_mostly_unique());
  EXPECT_FALSE(DetectedColumn(one, 0).are_classes());
  EXPECT_EQ(DetectedColumn(one, 0).constant_value(), "1");
  EXPECT_EQ(DetectedColumn(few, 0).constant_value(), "");
  EXPECT_EQ(DetectedColumn(column({"1"}), 0).constant_value(), "")
      << "one line is too little evidence";
}

TEST(ColumnDetectionTest, Values_above_100_exceed_the_rating_scale) {
  EXPECT_TRUE(DetectedColumn(column({"1", "3", "2500"}), 0).exceeds_rating_scale());
  EXPECT_FALSE(DetectedColumn(column({"0", "57.5", "100"}), 0).exceeds_rating_scale());
  EXPECT_FALSE(DetectedColumn(column({"-9.8", "10"}), 0).exceeds_rating_scale());
}

}  // namespace
}  // namespace hemiola
