#include "data/files/records.h"

#include <gtest/gtest.h>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

using Records = std::vector<std::vector<std::string>>;

Records read(std::string_view text, const RecordForm& form) {
  Records all;
  RecordReader reader(text, form);
  while (reader.next()) all.emplace_back(reader.columns().begin(), reader.columns().end());
  return all;
}

TEST(RecordsTest, Columns_are_separated_as_the_form_says) {
  const Records two = {{"a", "b c", ""}, {"1", "2", "3"}};
  EXPECT_EQ(read("a,b c,\n1, 2 ,3\r\n", {','}), two);
  EXPECT_EQ(read("a::b c::\n\n1::2::3", {':'}), two);
  EXPECT_EQ(read("a\tb c\t\n1 2 3\n", {'\t'}), two);  // the second line has no tab
  EXPECT_EQ(read(" a  b\tc \n \n", {' '}), (Records{{"a", "b", "c"}}));
  EXPECT_EQ(read("", {','}), Records{});
}

TEST(RecordsTest, A_quoted_column_may_contain_separators_line_breaks_and_quotes) {
  const RecordForm csv{',', true};
  EXPECT_EQ(read("\"a,b\",\"c\"\"d\"\"\", \"\" ,e\n", csv), (Records{{"a,b", "c\"d\"", "", "e"}}));
  EXPECT_EQ(read("1,\"two\nlines\",3\r\n4,5,6\n", csv),
            (Records{{"1", "two\nlines", "3"}, {"4", "5", "6"}}));
  EXPECT_EQ(read("\"a\",b\n", {','}), (Records{{"\"a\"", "b"}}));
}

TEST(RecordsTest, A_quote_that_does_not_enclose_a_column_is_an_ordinary_character) {
  const RecordForm csv{',', true};
  EXPECT_EQ(read("12\" disk,5\n", csv), (Records{{"12\" disk", "5"}}));
  EXPECT_EQ(read("\"Weird Al\" Yankovic,5\n", csv), (Records{{"\"Weird Al\" Yankovic", "5"}}));
  EXPECT_EQ(read("\"open,5\n1,2\n", csv), (Records{{"\"open", "5"}, {"1", "2"}}));
}

TEST(RecordsTest, Line_numbers_count_line_breaks_inside_quotes) {
  RecordReader reader("a\n\n\"b\nc\nd\",e\nf", {',', true}, 10);
  std::vector<uint64_t> lines;
  while (reader.next()) lines.push_back(reader.line());
  EXPECT_EQ(lines, (std::vector<uint64_t>{11, 13, 16}));
  EXPECT_EQ(reader.lines(), 16u);
}

TEST(RecordsTest, Cutting_a_text_after_its_whole_records_never_splits_a_record) {
  Random random(5);
  const RecordForm csv{',', true};
  for (int round = 0; round < 300; ++round) {
    std::string text;
    const std::string_view pieces[] = {"a", "\"", "\"\"", ",", "\n", ",\"", "\",", " ", "\r\n"};
    for (int i = 0; i < 30; ++i) text += pieces[random.below(std::size(pieces))];
    // This suffix closes any quote that is still open.
    text += "\"\n\"x\",y\n";
    const Records all = read(text, csv);
    for (size_t cut = 0; cut <= text.size(); ++cut) {
      const size_t whole = complete_records_length(std::string_view(text).substr(0, cut), csv);
      ASSERT_LE(whole, cut);
      Records parts = read(std::string_view(text).substr(0, whole), csv);
      for (auto& record : read(std::string_view(text).substr(whole), csv)) {
        parts.push_back(std::move(record));
      }
      ASSERT_EQ(parts, all) << text << "\ncut at " << cut;
    }
  }
}

}  // namespace
}  // namespace hemiola
