#include "data/tabular/table.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

using test::error_of;
using Kind = TableColumn::Kind;

// Returns the inferred kind of each column, such as "number word label".
std::string kinds(std::string_view head, const ColumnNames& asked = {},
                  TableUse use = TableUse::linear) {
  constexpr const char* kNames[] = {"label", "left_out", "number", "code", "date", "word", "text"};
  std::string text;
  for (const TableColumn& c : plan_table(sample_table(head, "FILE"), asked, "FILE", use).columns) {
    text += (text.empty() ? "" : " ") + std::string(kNames[static_cast<size_t>(c.kind)]);
  }
  return text;
}

class TableTest : public testing::Test {
 protected:
  NamedExamples read(const std::string& text, const std::string& test = "",
                     const TableFileOptions& options = {}) {
    NamedExamples table;
    const std::string path = folder_.write("table", text);
    read_table(path, test.empty() ? "" : folder_.write("test", test), options, run_sequentially,
               table);
    return table;
  }
  std::string error(const std::string& text, const TableFileOptions& options = {}) {
    std::string message = error_of([&] { read(text, "", options); });
    const std::string path = folder_.path("table");
    for (size_t at; (at = message.find(path)) != message.npos;)
      message.replace(at, path.size(), "FILE");
    return message;
  }
  // Returns the features of a row as text, such as "0.3 age 20, 0.7 age 30, job=painter".
  static std::string row(const NamedExamples& table, const SparseExamples& set, size_t row) {
    std::string text;
    for (uint64_t i = set.offset[row]; i < set.offset[row + 1]; ++i) {
      const float value = set.value.empty() ? 1 : set.value[i];
      text += text.empty() ? "" : ", ";
      if (value != 1) text += number_text(std::round(value * 100) / 100) + " ";
      text += table.names.name(set.index[i]);
    }
    return text;
  }

  const test::TempFolder folder_;
};

TEST(TablePlanTest, The_label_column_is_recognised_by_its_name_or_position) {
  EXPECT_EQ(kinds("id,click,hour,site\n1,0,14,a\n2,1,14,b\n3,0,15,a\n"),
            "number label number word");
  EXPECT_EQ(kinds("age,price\n10,2.5\n20,5.5\n"), "number label");
  EXPECT_EQ(kinds("1\t0.5\t7.5\n0\t0.7\t2.5\n1\t0.1\t3.5\n"), "label number number");
  EXPECT_EQ(kinds("0.5,7,no\n0.7,2,yes\n0.9,3,no\n"), "number number label");
  EXPECT_EQ(kinds("2001,0.25,0.5\n1999,0.5,0.25\n1987,0.75,1.5\n"), "label number number");
  EXPECT_EQ(kinds("a,b,c\n1,2,3\n2,3,4\n", {{"label", {"a"}}}), "label number number");
  EXPECT_EQ(kinds("1,2,3\n2,3,4\n", {{"label", {"2"}}}), "number label number");
  EXPECT_EQ(error_of([] { kinds("a,b\n1,2\n2,3\n", {{"label", {"price"}}}); }),
            "`data.columns.label` is \"price\", but the columns of FILE are `a`, `b`");
  EXPECT_EQ(error_of([] { kinds("a,b\n1,x\n2,y\n3,z\n", {{"label", {"b"}}}); }),
            "column `b` of FILE has 3 distinct values; a label column must be numeric or have two "
            "classes");
}

TEST(TablePlanTest, Name_and_id_columns_are_left_out_and_repeating_integers_are_codes) {
  std::string text = "id,name,code,income,y\n";
  for (int i = 0; i < 10'000; ++i) {
    text += std::to_string(i) + ",n" + std::to_string(i) + "," + std::to_string(7 * (i % 300)) +
            "," + std::to_string(i * i) + "," + std::to_string(i % 2) + "\n";
  }
  EXPECT_EQ(kinds(text), "left_out left_out code number label");
  EXPECT_EQ(plan_table(sample_table(text, ""), {}, "").text(),
            "y from the other 4 columns without id, name");
  const std::string rest = text.substr(2);
  EXPECT_EQ(kinds("customer_id" + rest), "left_out left_out code number label");
  EXPECT_EQ(kinds("PassengerId" + rest), "left_out left_out code number label");
  EXPECT_EQ(kinds("paid" + rest), "number left_out code number label");
}

TEST_F(TableTest, A_number_is_split_between_two_knots_and_each_category_is_a_feature) {
  std::string text = "age,job,rich\n";
  for (int i = 0; i <= 40; ++i) text += std::to_string(i) + ",painter,no\n";
  const NamedExamples table = read(text + ",\"a, b\",yes\nNA,,no\n99,painter,yes\n");
  EXPECT_EQ(row(table, table.train, 0), "age 0, job=painter");
  EXPECT_EQ(row(table, table.train, 10), "age 10, job=painter");
  EXPECT_EQ(row(table, table.train, 13), "0.7 age 10, 0.3 age 20, job=painter");
  EXPECT_EQ(row(table, table.train, 41), "age missing, job=a, b");
  EXPECT_EQ(row(table, table.train, 42), "age missing, job=");
  EXPECT_EQ(row(table, table.train, 43), "age 99, job=painter");
  EXPECT_EQ(table.train.label[0], -1);
  EXPECT_EQ(table.train.label[41], 1);
  EXPECT_EQ(table.description_suffix, "; the label is rich, yes against no");
  EXPECT_EQ(table.train.features, table.names.size());
}

TEST_F(TableTest, A_single_class_has_the_same_label_in_training_and_in_scoring) {
  for (const auto& [name, label] : {std::pair{"0", -1}, {"-1", -1}, {"1", 1}, {"yes", 1}}) {
    const std::string text = std::string("x,label\n1,") + name + "\n2," + name + "\n";
    // A file with one class is refused, unless another one is on a line that is skipped.
    const NamedExamples table = read(text + "3,other,too many\n", "", {.skip_bad = true});
    EXPECT_EQ(table.train.label[0], label) << name;
    NamedExamples file;
    file.names = table.names, file.form = table.form;
    read_table_to_score(folder_.write("score", text), run_sequentially, file);
    EXPECT_EQ(file.test.label[0], label) << name;
  }
}

TEST_F(TableTest, Repeating_integers_get_a_knot_each_and_values_out_of_range_are_clamped) {
  std::string text = "age,y\n";
  for (int i = 0; i < 3000; ++i)
    text += std::to_string(18 + i % 47) + "," + std::to_string(i % 2) + "\n";
  NamedExamples table = read(text);
  EXPECT_EQ(row(table, table.train, 3), "age 21");
  EXPECT_TRUE(table.train.value.empty());
  NamedExamples file;
  file.names = table.names, file.form = table.form;
  read_table_to_score(folder_.write("score", "age\n80\n21.5\n3\n"), run_sequentially, file);
  EXPECT_EQ(row(file, file.test, 0), "age 64");
  EXPECT_EQ(row(file, file.test, 1), "0.5 age 21, 0.5 age 22");
  EXPECT_EQ(row(file, file.test, 2), "age 18");
  EXPECT_EQ(file.description_suffix, "");
}

TEST_F(TableTest, A_date_is_encoded_as_day_month_weekday_and_hour) {
  std::string text = "sold,y\n";
  for (int i = 0; i < 600; ++i) {
    text += day_text(19'000 + i / 3) + " " + std::to_string(i % 24) + ":30," +
            std::to_string(i % 2) + "\n";
  }
  EXPECT_EQ(kinds(text), "date label");
  const NamedExamples table = read(text);
  EXPECT_EQ(row(table, table.train, 0),
            "sold 2022-01-08, sold month 1, sold weekday 6, sold hour 0");
  NamedExamples file;
  file.names = table.names, file.form = table.form;
  const std::string later = folder_.write("later", "sold,y\n2031-02-01 23:00,0\nsoon,1\n");
  read_table_to_score(later, run_sequentially, file);
  EXPECT_EQ(row(file, file.test, 0), "sold 2022-07-26, sold month 2, sold weekday 6, sold hour 23");
  EXPECT_EQ(row(file, file.test, 1),
            "sold missing, sold month missing, sold weekday missing, sold hour missing");
  std::string european = "1.5,31/12/2022\n0.5,1/2/2022\n";
  EXPECT_EQ(kinds(european, {{"label", {"1"}}}), "label date");
}

TEST(TablePlanTest, Columns_can_be_left_out) {
  const std::string text = "a,b,c,y\n1,2,3,0\n4,5,6,1\n";
  EXPECT_EQ(kinds(text, {{"ignore", {"a, c"}}}), "left_out number left_out label");
  EXPECT_EQ(error_of([&] { kinds(text, {{"ignore", {"a,price"}}}); }),
            "`data.columns.ignore` is \"price\", but the columns of FILE are `a`, `b`, `c`, `y`");
}

TEST_F(TableTest, Each_word_of_a_free_text_column_is_a_feature) {
  std::string text = "review,good\n";
  for (int i = 0; i < 200; ++i) {
    text += "\"It's THE " + std::to_string(i) + "th, and the best!\"," + (i % 2 ? "yes\n" : "no\n");
  }
  EXPECT_EQ(kinds(text), "text label");
  const NamedExamples table = read(text);
  EXPECT_EQ(row(table, table.train, 0),
            "review:it's, review:the, review:0th, review:and, review:best");
}

TEST_F(TableTest, A_net_uses_only_the_most_frequent_words_of_free_text) {
  std::string text = "text,kind\n";
  for (int i = 0; i < 6000; ++i) {
    text += "the word w" + std::to_string(i) + " is " + std::to_string(i % 3) + ",k" +
            std::to_string(i % 3) + "\n";
  }
  NamedExamples table;
  read_table(folder_.write("table", text), "", {.use = TableUse::net}, run_sequentially, table);
  EXPECT_EQ(table.names.size(), 5000u);
  EXPECT_EQ(table.train.features, 5000u);
  for (const char* word : {"text:the", "text:is", "text:2", "text:w0"}) {
    EXPECT_NE(table.names.find(word), Dictionary::kNone) << word;
  }
  EXPECT_EQ(table.train.offset[6000] - table.train.offset[5999], 4u);
}

TEST_F(TableTest, A_resumed_run_encodes_numbers_with_the_knots_of_the_earlier_run) {
  std::string text = "n,shop,y\n";
  const auto line = [](int i) {
    return std::to_string(i * 7919 % 10'007) + ".5," + std::to_string(i % 90) + "," +
           std::to_string(i % 2) + "\n";
  };
  for (int i = 0; i < 4000; ++i) text += line(i);
  const NamedExamples old = read(text);
  for (int i = 4000; i < 9000; ++i) text += line(i);
  const NamedExamples grown = read(text, "", {.previous_features = &old.names});
  EXPECT_EQ(row(grown, grown.train, 17), row(old, old.train, 17));
  EXPECT_EQ(grown.names.size(), old.names.size());
  EXPECT_GT(read(text).names.size(), old.names.size());
}

TEST_F(TableTest, A_model_from_an_older_version_is_rejected) {
  NamedExamples file;
  file.names.add("age ..20"), file.names.add("age missing");
  file.form = "rich\nno\nyes\nage\nrich\n";
  const std::string path = folder_.write("score", "age,rich\n20,no\n");
  EXPECT_EQ(
      error_of([&] { read_table_to_score(path, run_sequentially, file); }),
      "the model was saved by an older version, which encoded tables differently; train it again");
}

TEST_F(TableTest, Any_two_words_can_be_the_classes_and_the_expected_one_is_positive) {
  const auto positive = [&](const char* one, const char* other) -> std::string {
    const NamedExamples table =
        read(std::string("1.5,") + one + "\n2.5," + other + "\n3.5," + one + "\n");
    EXPECT_EQ(table.train.label[0], -table.train.label[1]);
    return table.train.label[0] == 1 ? one : other;
  };
  EXPECT_EQ(positive("yes", "no"), "yes");
  EXPECT_EQ(positive("0", "1"), "1");
  EXPECT_EQ(positive("10", "9"), "10");
  EXPECT_EQ(positive("+", "-"), "+");
  EXPECT_EQ(positive("<=50K", ">50K"), ">50K");
}

TEST_F(TableTest, A_net_gets_unchanged_numbers_and_can_have_more_than_two_classes) {
  const std::string text =
      "size,kind,job\n1.5,b,cook\nNA,a,king\n2.5,c,cook\n3,b,cook\n4,a,cook\n5,c,\n";
  const ColumnNames label = {{"label", {"kind"}}};
  EXPECT_EQ(kinds(text, label, TableUse::net), "number label word");
  NamedExamples table;
  const auto classes =
      read_table(folder_.write("table", text), "", {.columns = label, .use = TableUse::net},
                 run_sequentially, table);
  EXPECT_EQ(classes, (std::vector<std::string>{"a", "b", "c"}));
  EXPECT_EQ(table.train.label, (BigArray<float>{1, 0, 2, 1, 0, 2}));
  EXPECT_EQ(row(table, table.train, 0), "1.5 size, job=cook");
  EXPECT_EQ(table.train.value[0], 1.5F);
  EXPECT_EQ(table.train.value[1], 1);
  EXPECT_TRUE(std::isnan(table.train.value[2]));
  EXPECT_EQ(table.description_suffix, "; the label is kind, one of 3 classes");

  NamedExamples file;
  file.names = table.names, file.form = table.form;
  const std::string path = folder_.write("score", "job,size,kind\nking,7,c\ncook,NA,d\n");
  EXPECT_TRUE(read_table_to_score(path, run_sequentially, file, classes));
  EXPECT_EQ(row(file, file.test, 0), "7 size, job=king");
  EXPECT_EQ(file.test.value[0], 7);
  EXPECT_EQ(file.test.label[0], 2);
  EXPECT_TRUE(std::isnan(file.test.label[1]));
}

TEST_F(TableTest, A_test_file_has_the_same_features_whatever_the_order_of_its_columns) {
  const std::string train = "job,age,y\npainter,1.5,0\ncook,2.5,1\npainter,3.5,0\n";
  for (const char* test : {"y,job,age\n1,cook,2.5\n0,king,3.5\n", "cook,2.5,1\nking,3.5,0\n"}) {
    const NamedExamples table = read(train, test);
    ASSERT_EQ(table.test.rows(), 2u) << test;
    EXPECT_EQ(row(table, table.test, 0), row(table, table.train, 1));
    EXPECT_EQ(table.test.label, (BigArray<float>{1, -1}));
    EXPECT_EQ(table.test.offset, (BigArray<uint64_t>{0, 2, 3}));  // "king" is not a feature
    EXPECT_EQ(table.test.features, table.train.features);
  }
}

TEST_F(TableTest, A_test_file_whose_header_has_an_unknown_name_is_not_read_by_position) {
  const auto read_swapped_columns = [&] {
    read("a,b,y\n1.5,7.5,0.5\n2.5,8.5,1.5\n3.5,9.5,2.5\n", "b,a,Y\n7.5,1.5,0.5\n",
         {.skip_bad = true, .classify = false});
  };
  EXPECT_EQ(error_of(read_swapped_columns),
            "the header of " + folder_.path("test") +
                " has the column `Y`, which the first training file lacks; use the same names");
}

TEST_F(TableTest, The_files_of_a_folder_are_read_as_one_table) {
  std::filesystem::create_directory(folder_.path("parts"));
  folder_.write("parts/1.csv", "a,b,y\n1.5,x,no\n2.5,y,yes\n");
  folder_.write("parts/2.csv", "b,y,a\nz,no,2.5\n");
  folder_.write("parts/3.csv", "x,yes,1.5\n");
  NamedExamples all, one;
  read_table(folder_.path("parts"), "", {}, run_sequentially, all);
  read_table(folder_.write("one", "a,b,y\n1.5,x,no\n2.5,y,yes\n2.5,z,no\n1.5,x,yes\n"), "", {},
             run_sequentially, one);
  EXPECT_EQ(all.train.label, one.train.label);
  for (size_t i = 0; i < 4; ++i) EXPECT_EQ(row(all, all.train, i), row(one, one.train, i));
}

TEST_F(TableTest, The_error_for_a_class_that_is_named_like_a_missing_value_says_so) {
  EXPECT_EQ(error("a,label\n1,mild\n2,severe\n3,none\n", {}),
            "FILE:4: expected a class in column `label`, found `none`, which means a missing "
            "value, so a class needs another name" +
                std::string(kSkipBad));
}

TEST_F(TableTest, A_malformed_line_is_reported_with_its_number_or_skipped_and_counted) {
  std::string text = "a,y\n1,2.5\n2,3.5\n3\n4,x\n5,\n";
  for (int i = 0; i < 200; ++i) text += "6,1.5\n";
  const TableFileOptions numbers{.classify = false};
  EXPECT_EQ(error(text, numbers),
            "FILE:4: expected 2 columns, found 1: `3`" + std::string(kSkipBad));
  const NamedExamples table = read(text, "", {.skip_bad = true, .classify = false});
  EXPECT_EQ(table.train.rows(), 202u);
  EXPECT_EQ(table.train.label[2], 1.5F);
  EXPECT_EQ(table.description_suffix, "; the label is y");
  EXPECT_EQ(table.skipped.text(), "; skipped 3 lines, first " + folder_.path("table") +
                                      ":4: expected 2 columns, found 1: `3`");
  EXPECT_EQ(error("a,y\n1,no\n2,yes\n3,no\n4,perhaps\n", {.columns = {{"label", {"y"}}}}),
            "column `y` of FILE has 3 distinct values; a label column must be numeric or have two "
            "classes");
}

TEST_F(TableTest, The_number_of_held_out_examples_does_not_depend_on_the_order_of_the_lines) {
  std::vector<std::string> lines;
  for (int i = 0; i < 3000; ++i) {
    lines.push_back(std::to_string(i) + ",w," + std::to_string(i % 7) + "\n");
  }
  const auto held_out = [&](const char* more) {
    std::string text = "a,b,y\n";
    for (const std::string& line : lines) text += line;
    return read(text + more, "", {.classify = false, .hold_out = 0.1}).test.rows();
  };
  const size_t original_count = held_out("");
  EXPECT_NEAR(static_cast<double>(original_count), 300, 60);
  EXPECT_EQ(read("a,b,y\n" + lines[0] + lines[1], "7,w,0.5\n", {.classify = false, .hold_out = 0.9})
                .test.rows(),
            1u);
  std::reverse(lines.begin() + 10, lines.end());
  EXPECT_EQ(held_out(""), original_count);
  // Where there are only a few different lines, some of each are held out.
  for (size_t i = 0; i < lines.size(); ++i) lines[i] = i % 2 == 0 ? "1,w,0.5\n" : "1,w,2\n";
  EXPECT_NEAR(static_cast<double>(held_out("2,v,1.5\n")), 300, 60);
}

TEST_F(TableTest, Categories_that_are_not_in_the_training_data_are_reported) {
  NamedExamples table = read("code,y\n7,1.5\n8,2.5\nx,3.5\n", "", {.classify = false});
  NamedExamples file;
  file.names = table.names, file.form = table.form;
  read_table_to_score(folder_.write("score", "code\n7\n9\n\n10\n"), run_sequentially, file);
  EXPECT_EQ(file.description_suffix,
            "2 values are not in the training data and had no effect; the first: code=9");
}

TEST_F(TableTest, Threads_do_not_change_what_is_read) {
  Random random(1);
  std::string text = "n,word,y\n";
  for (int i = 0; i < 200'000; ++i) {
    text += std::to_string(random.below(100'000)) + ",w" + std::to_string(random.below(5000)) +
            "," + std::to_string(random.below(2)) + "\n";
  }
  const std::string path = folder_.write("many", text);
  NamedExamples one, many;
  read_table(path, "", {.hold_out = 0.1}, run_sequentially, one);
  read_table(path, "", {.hold_out = 0.1}, test::on_threads, many);
  EXPECT_EQ(one.train.rows() + one.test.rows(), 200'000u);
  EXPECT_NEAR(static_cast<double>(one.test.rows()), 20'000, 500);
  EXPECT_TRUE(one.train == many.train && one.test == many.test);
  const std::string third = folder_.write("third", text + "1,w1,2\n");
  EXPECT_EQ(error_of([&] { read_table(third, "", {}, test::on_threads, many); }),
            third +
                ":200002: column `y` has a third class, `2`, after `1` and `0`; "
                "use model.loss=squared for regression");
}

TEST_F(TableTest, A_code_is_recognised_in_later_files_with_or_without_a_decimal_point) {
  for (const std::string suffix : {"", ".0"}) {
    std::string text = "shop,y\n";
    for (int i = 0; i < 9000; ++i)
      text += std::to_string(i % 300) + suffix + "," + std::to_string(i % 2) + "\n";
    ASSERT_EQ(kinds(text), "code label");
    const std::string later = "shop,y\n150,0\n150.0,0\n";
    const NamedExamples table = read(text, later);
    NamedExamples scored;
    scored.names = table.names, scored.form = table.form;
    read_table_to_score(folder_.write("score", later), run_sequentially, scored);
    for (const size_t r : {0, 1}) {
      EXPECT_EQ(row(table, table.test, r), row(table, table.train, 150));
      EXPECT_EQ(row(scored, scored.test, r), row(table, table.train, 150));
    }
  }
}

TEST_F(TableTest, An_unusual_header_of_a_file_to_score_is_not_read_as_an_example) {
  const NamedExamples table = read("age,# of rooms,y\n1.5,7.5,0\n2.5,8.5,1\n3.5,9.5,0\n");
  const auto first_row_of = [&](const std::string& text, size_t comments = 0) {
    NamedExamples file;
    file.names = table.names, file.form = table.form;
    file.skipped.gaps.emplace();
    read_table_to_score(folder_.write("score", text), run_sequentially, file);
    EXPECT_EQ(file.test.rows(), 1u) << text;
    EXPECT_EQ(file.skipped.gaps->at.size(), comments) << text;
    return row(file, file.test, 0);
  };
  const std::string expected = row(table, table.train, 0);
  EXPECT_EQ(first_row_of("# of rooms,age\n7.5,1.5\n"), expected);
  EXPECT_EQ(first_row_of("# a note\n# of rooms,age\n7.5,1.5\n", 1), expected);
  EXPECT_EQ(first_row_of("# columns: id,age,# of rooms\nid,age,# of rooms\n1,1.5,7.5\n", 1),
            expected);
  EXPECT_EQ(first_row_of("2024,# of rooms,age\n1,7.5,1.5\n"), expected);
  EXPECT_EQ(first_row_of("{\"2024\":1,\"# of rooms\":7.5,\"age\":1.5}\n"), expected);
  const std::string error = error_of([&] { first_row_of("Age,# OF ROOMS\n1.5,7.5\n"); });
  EXPECT_TRUE(error.ends_with("has no column `age`, which the model was trained on")) << error;
}

}  // namespace
}  // namespace hemiola
