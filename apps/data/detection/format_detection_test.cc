#include "data/detection/format_detection.h"

#include <gtest/gtest.h>

#include <utility>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

using Content = DetectedFormat::Content;

Content detected_kind(std::string_view head) { return detect_text_format(head).content; }

TEST(FormatDetectionTest, Formats_are_distinguished_by_the_first_lines) {
  EXPECT_EQ(detected_kind("196\t242\t3\t881250949\n186\t302\t3\t891717742\n"), Content::ratings);
  EXPECT_EQ(detected_kind("User-ID;ISBN;Book-Rating\n276725;034545104X;0\n"), Content::ratings);
  EXPECT_EQ(detected_kind("who,what,stars\nann,dune,5\nbob,it,4.5\n"), Content::ratings);
  EXPECT_EQ(detected_kind("ann,dune\nbob,it\n"), Content::clicks);
  EXPECT_EQ(detected_kind("user_id,item_id,timestamp\n1,2,99\n"), Content::clicks);
  EXPECT_EQ(detected_kind("alga\tisa\tentity\nfish\tisa\tanimal\n"), Content::triples);
  EXPECT_EQ(detected_kind("00260881\t_hypernym\t00260622\n01332730\t_part\t03122748\n"),
            Content::triples);
  EXPECT_EQ(detected_kind("id,object,subject,predicate\n1,b,a,r\n"), Content::triples);
  EXPECT_EQ(detected_kind("-1 3:1 11:1\n+1 5:0.5\n-1\n"), Content::libsvm);
  EXPECT_EQ(detected_kind("anarchism originated as a term of abuse first used"), Content::text);
  EXPECT_EQ(
      detected_kind("It was a bright day, in April.\n\nThe clocks were striking,\nall of them.\n"),
      Content::text);
}

TEST(FormatDetectionTest, Tables_of_features_are_not_taken_for_ratings) {
  EXPECT_EQ(detected_kind("id,click,hour,C1,site,app\n1,0,14102100,1005,a,b\n"), Content::table);
  EXPECT_EQ(detected_kind("longitude,latitude,age,rooms\n-122.23,37.88,41.0,880.0\n"),
            Content::table);
  EXPECT_EQ(detected_kind("0\t1\t1\t5\t0\t1382\ta\n1\t2\t0\t44\t1\t102\tb\n"), Content::table);
  EXPECT_EQ(detected_kind("3430\n6906\n353160\n"), Content::unknown);
}

TEST(FormatDetectionTest, A_file_separated_by_semicolons_may_have_decimal_commas) {
  const DetectedFormat format = detect_text_format("a;b\n3,5;7,25\n1;2,5\n");
  EXPECT_EQ(format.content, Content::table);
  EXPECT_EQ(format.columns.form.separator, ';');
  EXPECT_EQ(detect_text_format("ann;dune;4,5\nbob;it;3\n").content, Content::ratings);
}

TEST(FormatDetectionTest, An_unknown_header_is_recognised_by_differing_from_the_data) {
  std::string clicks, facts;
  for (int i = 0; i < 400; ++i) {
    clicks += "u" + std::to_string(i / 10) + ";b" + std::to_string(i % 10) + "\n";
    facts += "p" + std::to_string(i) + "\tknows\tp" + std::to_string(i / 2) + "\n";
  }
  EXPECT_EQ(detect_text_format("kunde;artikel\n" + clicks).columns.header_line, 1u);
  EXPECT_EQ(detect_text_format("wer\twas\twen\n" + facts).columns.header_line, 1u);
  EXPECT_EQ(detect_text_format(clicks).columns.header_line, 0u);
  EXPECT_EQ(detect_text_format("ann\tknows\tbob\n" + facts).columns.header_line, 0u);
}

TEST(FormatDetectionTest, Three_numeric_columns_may_be_ratings_or_triples) {
  Random random(1);
  std::string ratings, facts;
  for (int i = 0; i < 1000; ++i) {
    const std::string head = std::to_string(random.below(500)) + "\t";
    const std::string tail = std::to_string(random.below(500));
    ratings += head + tail + "\t" + std::to_string(random.below(10)) + "\n";
    facts += head + std::to_string(random.below(10)) + "\t" + tail + "\n";
  }
  EXPECT_EQ(detected_kind(ratings), Content::ratings);
  EXPECT_EQ(detected_kind(facts), Content::triples);
  EXPECT_TRUE(detect_text_format(ratings).ambiguous);
  EXPECT_TRUE(detect_text_format(facts).ambiguous);
  EXPECT_FALSE(detect_text_format("a,b,5\nc,d,4\n").ambiguous);
}

// Returns `text` followed by 200 lines of the given form, in which `{u}` stands for one of 20
// users, `{i}` for one of 40 items, `{n}` for the line number and `{c}` for one of two classes.
std::string lines_of(std::string_view form, std::string text = "") {
  for (int n = 0; n < 200; ++n) {
    const std::pair<std::string_view, std::string> values[] = {
        {"{u}", "u" + std::to_string(n / 10)},
        {"{i}", "i" + std::to_string(n * 7 % 40)},
        {"{n}", std::to_string(n)},
        {"{c}", n % 3 == 0 ? "yes" : "no"}};
    std::string line(form);
    for (const auto& [name, value] : values) {
      for (size_t at; (at = line.find(name)) != line.npos;) line.replace(at, name.size(), value);
    }
    text += line + "\n";
  }
  return text;
}

TEST(FormatDetectionTest, A_constant_column_is_not_taken_for_ratings) {
  const DetectedFormat liked = detect_text_format(lines_of("{u},{i},1", "user_id,item_id,liked\n"));
  EXPECT_EQ(liked.content, Content::clicks);
  EXPECT_EQ(liked.why_not_ratings, "is always 1");
  EXPECT_EQ(detected_kind(lines_of("{u},{i},1")), Content::clicks);
  EXPECT_EQ(detected_kind("ann,dune,1\nbob,it,1\n"), Content::ratings)
      << "two lines are too little evidence";
  const test::TempFolder folder;
  std::string sorted;
  while (sorted.size() < 100'000) sorted += lines_of("{u},{i},5");
  EXPECT_EQ(detect_file_format(folder.write("same", sorted)).content, Content::clicks);
  EXPECT_EQ(detect_file_format(folder.write("sorted", sorted + "ann,dune,4\n")).content,
            Content::ratings);
}

TEST(FormatDetectionTest, Counts_and_timestamps_are_not_taken_for_ratings) {
  EXPECT_EQ(detected_kind(lines_of("{u},{i},{n}0", "user_id,item_id,plays\n")), Content::clicks);
  EXPECT_EQ(detected_kind(lines_of("{u},{i},{n}0", "user_id,item_id,rating\n")), Content::ratings);
  EXPECT_EQ(detected_kind("user_id,item_id,play_count\nann,dune,2\nbob,it,3\n"), Content::clicks);
  EXPECT_EQ(detected_kind(lines_of("{u},{i},1{n}")), Content::clicks);
  EXPECT_EQ(detected_kind("ann,dune,874724710\nbob,it,874724727\n"), Content::clicks);
  EXPECT_EQ(detected_kind("7,55,874724710\n8,56,874724727\n"), Content::clicks);
  EXPECT_EQ(detected_kind("wer,was,wann\nann,dune,874724710\nbob,it,874724727\n"), Content::clicks);
  EXPECT_EQ(detected_kind("ann,dune,100\nbob,it,57\n"), Content::ratings);
  EXPECT_EQ(detected_kind("1,2,-9.8\n2,3,10\n"), Content::ratings);
  const DetectedFormat last =
      detect_text_format("ann,dune,1997-09-20 03:05:10\nbob,it,1997-09-21 04:00:00\n");
  EXPECT_EQ(last.content, Content::clicks);
  EXPECT_EQ(last.named, (ColumnNames{{"user", {"1"}}, {"item", {"2"}}}));
}

TEST(FormatDetectionTest, The_first_column_may_be_a_timestamp) {
  const DetectedFormat clicks = detect_text_format(lines_of("1997-09-20 03:05:10,{u},{i}"));
  EXPECT_EQ(clicks.content, Content::clicks);
  EXPECT_EQ(clicks.named, (ColumnNames{{"user", {"2"}}, {"item", {"3"}}}));
  EXPECT_EQ(clicks.sample_values[0], "u0");
  const DetectedFormat ratings = detect_text_format("874724710,ann,dune,4\n874724727,bob,it,5\n");
  EXPECT_EQ(ratings.content, Content::ratings);
  EXPECT_EQ(ratings.columns.positions, (std::vector<size_t>{1, 2, 3}));
  EXPECT_EQ(detected_kind(lines_of("20/09/1997,Bath,{c}")), Content::table);
}

TEST(FormatDetectionTest, Tables_of_three_columns_are_not_taken_for_triples) {
  EXPECT_EQ(detected_kind(lines_of("m,{n}.3%,{c}", "sex,income,bought\n")), Content::table);
  EXPECT_EQ(detected_kind("m,\"$1,234.50\",yes\nf,$18.57,no\n"), Content::table);
  EXPECT_EQ(detected_kind(lines_of("f,d{n},{c}", "sex,joined,bought\n")), Content::table);
  EXPECT_EQ(detected_kind(lines_of("{u},knows,{i}", "wer,was,wen\n")), Content::triples);
  EXPECT_EQ(detected_kind(lines_of("{u},is,{c}")), Content::triples);
}

TEST(FormatDetectionTest, Texts_with_class_labels_are_not_taken_for_clicks) {
  const DetectedFormat reviews =
      detect_text_format(lines_of("a good film {n},{c}", "review,sentiment\n"));
  EXPECT_EQ(reviews.content, Content::table);
  EXPECT_TRUE(reviews.ambiguous);
  EXPECT_EQ(detected_kind(lines_of("{c}\tcall me at {n} or so", "label\ttext\n")), Content::table);
  EXPECT_EQ(detected_kind(lines_of("{u},{i}")), Content::clicks);
  EXPECT_EQ(detected_kind(lines_of("{u},{c}")), Content::clicks);
  EXPECT_EQ(detected_kind(lines_of("{n},{c}", "user_id,item_id\n")), Content::clicks);
}

TEST(FormatDetectionTest, Markdown_counts_as_text_but_source_code_does_not) {
  EXPECT_EQ(detected_kind(
                "# Nodes (see `cluster`)\n\n**All** of them, 3 or 4, are *here*: one [page].\n\n"
                "| a node | is |\n|---|---|\n| 1 | here |\n"),
            Content::text);
  EXPECT_EQ(detected_kind("{\n  x1 = 3;\n  y[2] += f(x1, 7);\n}\n"), Content::unknown);
}

TEST(FormatDetectionTest, Sample_values_come_from_the_first_record_or_are_a_frequent_word) {
  using First = std::vector<std::string>;
  EXPECT_EQ(detect_text_format("isbn,user,stars\n0X,ann,5\n").sample_values,
            (First{"ann", "0X", "5"}));
  EXPECT_EQ(detect_text_format("a\tr\tb\n").sample_values, (First{"a", "r", "b"}));
  EXPECT_EQ(detect_text_format("the house the house a house my house one house at the lake")
                .sample_values,
            (First{"house"}));
}

TEST(FormatDetectionTest, Libsvm_labels_show_whether_there_are_exactly_two_classes) {
  EXPECT_TRUE(detect_text_format("+1 1:1\n-1 2:1\n1 3:1\n").two_classes);
  EXPECT_TRUE(detect_text_format("0 1:1\n1 2:1\n").two_classes);
  EXPECT_TRUE(detect_text_format("0.0 1:1\n1.0 2:1\n").two_classes);
  EXPECT_FALSE(detect_text_format("3.5 1:1\n1 2:1\n").two_classes);
  EXPECT_FALSE(detect_text_format("0 1:1\n1 2:1\n2 2:1\n").two_classes);
}

TEST(FormatDetectionTest, Binary_and_empty_files_are_rejected_but_compressed_text_is_not) {
  const test::TempFolder folder;
  const std::string path = folder.write("images", std::string("\0\0\x08\x03", 4));
  EXPECT_EQ(test::error_of([&] { detect_file_format(path); }),
            path + " is not a text file; image data need a job file (see examples/)");
  const std::string empty = folder.write("empty", "");
  EXPECT_EQ(test::error_of([&] { detect_file_format(empty); }), empty + " is empty");
  EXPECT_EQ(detect_file_format(folder.write("packed", test::gzip("1 2 3\n"))).content,
            Content::ratings);
}

// The paths are relative to ../shared/data.
TEST(FormatDetectionDataTest, The_formats_of_public_data_sets_are_detected) {
  const std::pair<const char*, Content> files[] = {
      {"ml-100k/u.data.zst", Content::ratings},
      {"ml-1m/ratings.tsv.zst", Content::ratings},
      {"epinions/ratings.tsv.zst", Content::ratings},
      {"wn18rr/train.txt.zst", Content::triples},
      {"fb15k-237/train.txt.zst", Content::triples},
      {"umls/train.txt.zst", Content::triples},
      {"nations/train.txt.zst", Content::triples},
      {"a9a/a9a.zst", Content::libsvm},
      {"wiki100m/wiki100m.bz2", Content::text},
      {"criteo-sample/train.csv.zst", Content::table},
      {"avazu-sample/train.csv.zst", Content::table},
      {"cal-housing/cal_housing.csv.zst", Content::table},
      {"higgs-small/binary.train.zst", Content::table}};
  if (test::shared_data("ml-1m/ratings.tsv.zst").empty()) {
    GTEST_SKIP() << "../shared/data is not here";
  }
  for (const auto& [name, content] : files) {
    const DetectedFormat format = detect_file_format(test::shared_data(name));
    EXPECT_EQ(format.content, content) << name;
    if (content == Content::triples) {
      EXPECT_EQ(format.columns.header_line, 0u) << name;
    }
  }
}

}  // namespace
}  // namespace hemiola
