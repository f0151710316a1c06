// A data set must be read in the same way whether it is in one file or split into several.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "data/detection/format_detection.h"
#include "data/graphs/triples.h"
#include "data/ratings/ratings.h"
#include "data/tabular/table.h"
#include "data/text/text.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;
using test::error_of;
using Texts = std::vector<std::string>;

class SeveralFilesTest : public testing::Test {
 protected:
  // Writes the texts to the files 000, 001, ... of a new folder, and returns its path.
  std::string parts(const Texts& texts) {
    const std::string name = fmt::format("parts{}", folders_++);
    fs::create_directory(folder_.path(name));
    for (size_t i = 0; i < texts.size(); ++i) {
      folder_.write(fmt::format("{}/{:03}", name, i), texts[i]);
    }
    return folder_.path(name);
  }

  // Returns the features and the examples of a table as text, one example per line.
  std::string table(const Texts& texts, const TableFileOptions& options = {}) {
    NamedExamples all;
    read_table(parts(texts), "", options, run_sequentially, all);
    const SparseExamples& set = all.train;
    std::string text;
    for (size_t row = 0; row < set.rows(); ++row) {
      text += fmt::format("{}:", set.label[row]);
      for (uint64_t i = set.offset[row]; i < set.offset[row + 1]; ++i) {
        text += fmt::format(" {} {},", set.value.empty() ? 1 : set.value[i],
                            all.names.name(set.index[i]));
      }
      text += "\n";
    }
    return text;
  }

  size_t count_triples(const Texts& texts) {
    return read_triples(parts(texts), "", "", run_sequentially).train.size();
  }

  size_t count_ratings(const Texts& texts, const RatingsOptions& options = {}) {
    return read_ratings(parts(texts), options, run_sequentially).train.size();
  }

  const test::TempFolder folder_;
  int folders_ = 0;
};

std::string sorted_lines(int begin, int end) {
  std::string text;
  for (int i = begin; i < end; ++i) text += fmt::format("{}.5,{}.25,{}\n", i, i % 7, 3 * i);
  return text;
}

// Returns lines in which all names recur, so that a line of new names looks like a header.
std::string recurring_lines(std::string_view middle) {
  std::string text;
  for (int i = 0; i < 100; ++i) {
    text += fmt::format("{:c},{}{:c}\n", 'k' + i % 5, middle, 'p' + i % 3);
  }
  return text;
}

TEST_F(SeveralFilesTest, The_encoding_of_a_table_is_inferred_from_all_of_its_files) {
  const std::string header = "x,z,target\n";
  constexpr int kLines = 30'000;  // more than are sampled
  Texts texts;
  for (int i = 0; i < kLines; i += 1000) texts.push_back(header + sorted_lines(i, i + 1000));
  const std::string whole = header + sorted_lines(0, kLines);
  EXPECT_TRUE(table(texts, {.classify = false}) == table({whole}, {.classify = false}));
  EXPECT_EQ(plan_table(parts(texts), {}, TableUse::linear).lines, kLines + 1U);
}

TEST_F(SeveralFilesTest, The_sample_of_a_large_table_is_limited_and_includes_its_last_file) {
  constexpr int kFiles = 4, kLines = 200'000;
  Texts texts;
  for (int i = 0; i < kFiles; ++i) {
    texts.push_back("x,z,target\n" + sorted_lines(i * kLines, (i + 1) * kLines));
  }
  const TablePlan plan = plan_table(parts(texts), {}, TableUse::linear);
  EXPECT_GT(plan.columns[0].encodings[0].knots.back(), (kFiles - 1) * kLines);
  EXPECT_LT(plan.lines, kFiles * kLines * 2U / 3);
}

TEST_F(SeveralFilesTest,
       A_sorted_table_that_is_too_large_for_its_sample_is_reported_unless_it_is_split) {
  const auto reports_clamping = [&](const Texts& texts) {
    NamedExamples all;
    read_table(parts(texts), "", {.classify = false}, run_sequentially, all);
    return all.description_suffix.contains("values of `x` are clamped");
  };
  constexpr int kLines = 600'000;
  Texts texts = {"x,z,target\n"};
  for (int i = 0; i < kLines; i += kLines / 10) texts.push_back(sorted_lines(i, i + kLines / 10));
  EXPECT_FALSE(reports_clamping(texts));
  EXPECT_TRUE(reports_clamping({texts[0] + sorted_lines(0, kLines)}));
}

TEST_F(SeveralFilesTest, The_classes_of_a_table_may_be_in_different_files) {
  const Texts texts = {"x,label\n1,a\n2,a\n", "x,label\n3,b\n4,b\n", "x,label\n5,c\n6,c\n"};
  EXPECT_EQ(plan_table(parts(texts), {}, TableUse::net).classes, 3U);
}

TEST_F(SeveralFilesTest, A_file_of_a_table_without_a_header_has_the_order_of_the_last_header) {
  EXPECT_EQ(table({"a,b,y\n1.5,7.5,no\n", "b,a,y\n8.5,2.5,yes\n", "9.5,3.5,no\n"}),
            table({"a,b,y\n1.5,7.5,no\n2.5,8.5,yes\n3.5,9.5,no\n"}));
}

TEST_F(SeveralFilesTest, A_header_that_does_not_match_the_table_is_not_trained_on) {
  const TableFileOptions options{.skip_bad = true, .use = TableUse::net};
  const auto problem = [&](const Texts& texts) { return error_of([&] { table(texts, options); }); };
  const std::string lines = "1.5,x,no\n2.5,y,yes\n1.5,y,no\n2.5,x,yes\n";
  EXPECT_NE(problem({"a,b,y\n" + lines, "A,B,Y\n" + lines}).find("the column `A`"),
            std::string::npos);
  EXPECT_NE(problem({"a,b,y\n" + lines, "p,q,r\n" + lines}).find("the column `p`"),
            std::string::npos);
  EXPECT_NE(problem({"a,b,y\n" + lines, "a,y\n1.5,no\n"}).find("lacks the column `b`"),
            std::string::npos);
  EXPECT_NE(problem({lines, "a,b,y\n" + lines}).find("begins with a header"), std::string::npos);
  EXPECT_EQ(table({"a,b,y\n" + lines, "?,x,no\n" + lines}),
            table({"a,b,y\n" + lines + "?,x,no\n" + lines}));
}

TEST_F(SeveralFilesTest, A_file_of_json_lines_may_lack_a_key_or_its_last_line_break) {
  const std::string first =
      "{\"a\": 1.5, \"b\": \"x\", \"y\": 0}\n{\"a\": 2.5, \"b\": \"z\", \"y\": 1}\n";
  for (const std::string last :
       {"{\"y\": 1, \"b\": \"x\"}\n", "{\"a\": 3.5, \"b\": \"x\", \"y\": 1}"}) {
    EXPECT_EQ(table({first, last}), table({first + last})) << last;
  }
}

TEST_F(SeveralFilesTest, No_other_column_replaces_the_ratings_in_a_file_that_lacks_them) {
  for (const std::string other : {"helpful", "weight"}) {
    const Texts texts = {"user,item,stars," + other + "\nann,dune,5,40\n",
                         "user,item," + other + "\nbob,dune,30\n"};
    EXPECT_NE(error_of([&] { count_ratings(texts); }).find("001 looks like ratings"),
              std::string::npos);
  }
}

TEST_F(SeveralFilesTest, The_first_line_of_a_further_file_is_not_mistaken_for_a_header) {
  const std::string triples = recurring_lines("has,"), clicks = recurring_lines("");
  EXPECT_EQ(count_triples({triples, "Paris,capital_of,France\n" + triples}), 201U);
  EXPECT_EQ(count_triples({"a,b,c\n" + triples, "Paris,capital_of,France\n" + triples}), 201U);
  EXPECT_EQ(count_triples({"a,b,c\n" + triples, "A,B,C\n" + triples}), 200U);
  EXPECT_EQ(count_ratings({clicks, "zoe,dune\n" + clicks}, {.clicks = true}), 201U);
  EXPECT_EQ(count_ratings({clicks, "zoe,dune\nann,1984\nann,it\n"}, {.clicks = true}), 103U);
  EXPECT_EQ(count_ratings({"user,item\n1,2\n", "a,b\n3,4\n"}, {.clicks = true}), 2U);
}

TEST_F(SeveralFilesTest, Files_that_are_empty_or_have_only_a_header_add_nothing) {
  const std::string empty = test::gzip(""), header = "a,b,c\n";
  const std::string triples = recurring_lines("has,");
  for (const std::string& lines : {header + triples, triples}) {
    const Texts texts = {empty, header, header, lines, empty, header};
    EXPECT_EQ(count_triples(texts), 100U);
    EXPECT_EQ(detect_file_format(parts(texts)).content,
              detect_file_format(parts({header + triples})).content);
  }
  const std::string numbers = "1,2,3\n4,5,6\n";
  EXPECT_EQ(count_ratings({empty, header, header + numbers, header}), 2U);
  EXPECT_EQ(table({empty, header, header + numbers, header}), table({header + numbers}));
  EXPECT_NE(error_of([&] { count_ratings({"user,item,rating\n", "user,item,rating\n"}); }), "");
}

TEST_F(SeveralFilesTest, A_file_of_ratings_in_which_every_line_is_skipped_is_an_error) {
  const Texts ratings = {"ann,dune,5\n", "bob,dune,x\nbob,it,y\n"};
  EXPECT_NE(error_of([&] { count_ratings(ratings, {.skip_bad = true}); }).find("001 holds no"),
            std::string::npos);
}

TEST_F(SeveralFilesTest, A_byte_order_mark_is_not_part_of_a_word) {
  Corpus corpus;
  read_text(listed_files(parts({"word\n", "\xEF\xBB\xBFword\n"})), {.min_count = 1},
            run_sequentially, corpus);
  EXPECT_EQ(corpus.words.size(), 1U);
}

TEST_F(SeveralFilesTest, Every_entry_of_a_folder_is_read_or_reported) {
  const std::string folder = folder_.path("a[1], b");
  fs::create_directories(folder + "/2024");
  for (const char* name : {"LICENSE_MIT", "licensed.csv", "p[1].csv", "readme.txt", ".hidden"}) {
    folder_.write(std::string("a[1], b/") + name, "x");
  }
  fs::create_symlink("nowhere", folder + "/link.csv");
  Texts left_out;
  EXPECT_EQ(listed_files(folder, &left_out),
            (Texts{folder + "/licensed.csv", folder + "/link.csv", folder + "/p[1].csv"}));
  EXPECT_EQ(left_out, (Texts{folder + "/2024/", folder + "/LICENSE_MIT", folder + "/readme.txt"}));
}

TEST_F(SeveralFilesTest, The_name_of_an_existing_file_is_not_a_pattern) {
  const std::string first = folder_.write("p[1]", "x"), second = folder_.write("p[2]", "x");
  folder_.write("p1", "x");
  EXPECT_EQ(listed_files(first + "," + second + "," + folder_.write("_SUCCESS", "")),
            (Texts{first, second}));
}

}  // namespace
}  // namespace hemiola
