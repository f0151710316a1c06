#include "data/files/cells.h"

#include <gtest/gtest.h>

#include <cmath>

namespace hemiola {
namespace {

float amount(std::string_view text) {
  float value = 0;
  return read_amount(text, value) ? value : std::nanf("");
}

TEST(CellsTest, An_amount_may_have_thousands_separators_a_currency_or_a_percent_sign) {
  EXPECT_EQ(amount("-12.5"), -12.5F);
  EXPECT_EQ(amount("1,234"), 1234);
  EXPECT_EQ(amount("1,234,567.5"), 1234567.5F);
  EXPECT_EQ(amount("1.234,5"), 1234.5F);
  EXPECT_EQ(amount("$18.57"), 18.57F);
  EXPECT_EQ(amount("-$1,000"), -1000);
  EXPECT_EQ(amount("20 €"), 20);
  EXPECT_EQ(amount("12.3 %"), 12.3F);
  for (const char* word : {"", "a", "1,2", "12,34", "1,2345", ",123", "1,234,5", "$", "%", "1 2",
                           "1.2.3", "10-20", "2023-05-31", "inf"}) {
    EXPECT_TRUE(std::isnan(amount(word))) << word;
  }
}

// Returns "YYYY-MM-DD month weekday [hour]", or "" if the text is not a date.
std::string date(std::string_view text, DateOrder order = DateOrder::year_first) {
  Date d;
  if (!read_date(text, order, d)) return "";
  return day_text(d.day) + " " + std::to_string(d.month) + " " + std::to_string(d.weekday) +
         (d.has_time ? " " + std::to_string(d.hour) : "");
}

TEST(CellsTest, A_date_has_one_of_three_field_orders_and_may_have_a_time) {
  EXPECT_EQ(date("1970-01-01"), "1970-01-01 1 4");
  EXPECT_EQ(date("2024/2/29"), "2024-02-29 2 4");
  EXPECT_EQ(date("2023-05-31T14:05:00Z"), "2023-05-31 5 3 14");
  EXPECT_EQ(date("2023-05-31 9:05"), "2023-05-31 5 3 9");
  EXPECT_EQ(date("5/31/2023", DateOrder::month_first), "2023-05-31 5 3");
  EXPECT_EQ(date("31.05.2023", DateOrder::day_first), "2023-05-31 5 3");
  EXPECT_EQ(date("1899-12-31"), "1899-12-31 12 7");
  for (const char* word : {"", "2023", "2023-05", "2023-02-30", "2023-13-01", "23-05-31", "1.2.3",
                           "2023-05/31", "2023-05-31x", "2023-05-31 noon", "2023-05-31 25:00"}) {
    EXPECT_EQ(date(word), "") << word;
  }
  EXPECT_EQ(date("31/05/2023", DateOrder::month_first), "");
}

}  // namespace
}  // namespace hemiola
