#include "data/ratings/ratings.h"

#include <gtest/gtest.h>

#include <limits>

#include "data/ratings/ratings_for_test.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

using test::error_of;

class RatingsTest : public testing::Test {
 protected:
  static RatingsSplit read_ratings(const std::string& path, const RatingsOptions& options = {},
                                   const Runner& run = run_sequentially) {
    return test::as_written(hemiola::read_ratings(path, options, run));
  }
  static RatingsSplit read_both(const std::string& train, const std::string& test,
                                const RatingsOptions& options = {}) {
    RatingsSplit split;
    hemiola::read_ratings(train, test, options, run_sequentially, split);
    return test::as_written(std::move(split));
  }
  Ratings read(const std::string& text) {
    return read_ratings(folder_.write("ratings.txt", text)).train;
  }
  // The result has "FILE" in place of the path, and lacks the hint kSkipBad.
  std::string error(const std::string& text, const RatingsOptions& options = {}) {
    const std::string path = folder_.write("ratings.txt", text);
    std::string all = error_of([&] { read_ratings(path, options); });
    for (size_t at = all.find(path); at != std::string::npos; at = all.find(path)) {
      all.replace(at, path.size(), "FILE");
    }
    if (all.starts_with("FILE:")) {
      EXPECT_TRUE(all.ends_with(kSkipBad)) << all;
      all.resize(all.size() - std::min(all.size(), kSkipBad.size()));
    }
    return all;
  }
  using Names = std::vector<std::string>;
  static Names names(const Dictionary& dictionary) {
    Names all;
    for (uint32_t i = 0; i < dictionary.size(); ++i) all.emplace_back(dictionary.name(i));
    return all;
  }
  test::TempFolder folder_;
  const Ratings three_{{0, 1, 4}, {7, 0, 2}, {5, 3.5F, -1}, 5, 8};
};

TEST_F(RatingsTest, All_separators_are_read) {
  EXPECT_EQ(read("0\t7\t5\n1\t0\t3.5\n4\t2\t-1\n"), three_);
  EXPECT_EQ(read("0 7 5\n1  0 3.5 \n 4 2 -1\n"), three_);
  EXPECT_EQ(read("0,7,5\n1, 0, 3.5\n4,2,-1\n"), three_);
  EXPECT_EQ(read("0::7::5\n1::0::3.5\n4::2::-1\n"), three_);
}

TEST_F(RatingsTest, Extra_columns_are_ignored) {
  EXPECT_EQ(read("0::7::5::978300760\n1::0::3.5::x\n4::2::-1::\n"), three_);
  EXPECT_EQ(read("0\t7\t5\t\t\n1\t0\t3.5\tgood film\n4\t2\t-1\n"), three_);
}

TEST_F(RatingsTest, Line_ends_comments_and_headers_are_accepted) {
  EXPECT_EQ(read("0 7 5\r\n1 0 3.5\r\n4 2 -1\r\n"), three_);
  EXPECT_EQ(read("0 7 5\n1 0 3.5\n4 2 -1"), three_);
  EXPECT_EQ(read("0 7 5\r\n1 0 3.5\r\n4 2 -1\r"), three_);
  EXPECT_EQ(read("# mine\n\n0 7 5\n1 0 3.5\n  \n% four\n4 2 -1\n\n"), three_);
  EXPECT_EQ(read("userId,movieId,rating,timestamp\n0,7,5,1\n1,0,3.5,1\n4,2,-1,1\n"), three_);
  EXPECT_EQ(read("\xEF\xBB\xBF\"user\",\"item\",\"rating\"\n0,7,5\n1,0,3.5\n4,2,-1\n"), three_);
}

TEST_F(RatingsTest, A_fold_column_splits_the_training_set_from_the_test_set) {
  RatingsOptions options{.fold_column = 4, .test_fold = 2};
  const std::string path = folder_.write("folds", "0 7 5 1\n1 0 3.5 2\n4 2 -1 3\n");
  const RatingsSplit split = read_ratings(path, options);
  EXPECT_EQ(split.train, (Ratings{{0, 4}, {7, 2}, {5, -1}, 5, 8}));
  EXPECT_EQ(split.test, (Ratings{{1}, {0}, {3.5F}, 5, 8}));
  options.fold_column = 6;
  EXPECT_EQ(read_ratings(folder_.write("six", "0,1,2,x,y,2\n0,1,3,,,3\n"), options).test.size(),
            1u);
}

TEST_F(RatingsTest, Train_and_test_files_share_their_sizes) {
  const RatingsSplit split =
      read_both(folder_.write("train", "1 9 5\n"), folder_.write("test", "3 4 2\n"));
  EXPECT_EQ(split.train, (Ratings{{1}, {9}, {5}, 4, 10}));
  EXPECT_EQ(split.test, (Ratings{{3}, {4}, {2}, 4, 10}));
}

TEST_F(RatingsTest, A_malformed_line_is_shown_with_its_file_and_line_number) {
  const std::string want = "expected `user item rating`, found ";
  EXPECT_EQ(error("abc\n1 2 3\n"), "FILE:1: " + want + "`abc`");
  EXPECT_EQ(error("1 2 3\nabc\n"), "FILE:2: " + want + "`abc`");
  EXPECT_EQ(error("1 2 3\n1 2\n"), "FILE:2: " + want + "`1 2`");
  EXPECT_EQ(error("1 2 3\n\n1 2 \r\n"), "FILE:3: " + want + "`1 2 `");
  EXPECT_EQ(error("1 2 3\n1 2 x"), "FILE:2: " + want + "`1 2 x`");
  EXPECT_EQ(error("1 2 3\n1 2 3x\n"), "FILE:2: " + want + "`1 2 3x`");
  EXPECT_EQ(error("1 2 3\n1,,3\n"), "FILE:2: " + want + "`1,,3`");
  EXPECT_EQ(error("1 2 3\n1;2;3\n"), "FILE:2: " + want + "`1;2;3`");
  EXPECT_EQ(error("1 2 3\nuser item rating\n"), "FILE:2: " + want + "`user item rating`");
}

TEST_F(RatingsTest, Ids_of_any_kind_get_rows_in_order_of_frequency) {
  const RatingsSplit split = read_ratings(
      folder_.write("r", "ann,B00X4WHP5E,5\nbob,0195153448,3\nann,0195153448,4.5\n17,a b,1\n"));
  EXPECT_EQ(split.train, (Ratings{{0, 1, 0, 2}, {1, 0, 0, 2}, {5, 3, 4.5F, 1}, 3, 3}));
  EXPECT_EQ(names(split.user_names), (Names{"ann", "bob", "17"}));
  EXPECT_EQ(names(split.item_names), (Names{"0195153448", "B00X4WHP5E", "a b"}));
}

TEST_F(RatingsTest, Users_may_be_numbers_where_items_have_names) {
  const RatingsSplit split = read_ratings(folder_.write("r", "3 1 5\n0 2 4\n1 x 3\n2 1 2\n"));
  EXPECT_EQ(split.train, (Ratings{{3, 0, 1, 2}, {0, 1, 2, 0}, {5, 4, 3, 2}, 4, 3}));
  EXPECT_EQ(split.user_names.size(), 0u);
  EXPECT_EQ(names(split.item_names), (Names{"1", "2", "x"}));
}

TEST_F(RatingsTest, A_name_late_in_a_large_file_turns_the_earlier_numeric_ids_into_names) {
  std::string text;
  for (int i = 0; i < 300'000; ++i) {
    text += std::to_string(i % 5000) + "\t" + std::to_string(i % 977) + "\t1\n";
  }
  const std::string path = folder_.write("many", text + "ann\t5\t1\n7\t5\t1\n");
  for (const Runner& run : {Runner(run_sequentially), Runner(test::on_threads)}) {
    const RatingsSplit split = read_ratings(path, {}, run);
    EXPECT_EQ(split.train.users, 5001u);
    EXPECT_EQ(split.user_names.name(4999), "4999");
    EXPECT_EQ(split.user_names.name(split.train.user[300'000]), "ann");
    EXPECT_EQ(split.user_names.name(split.train.user[300'001]), "7");
    EXPECT_EQ(split.item_names.size(), 0u);
  }
}

TEST_F(RatingsTest, Only_numeric_ids_that_occur_get_a_row) {
  const RatingsSplit split =
      hemiola::read_ratings(folder_.write("r", "200000000 7 5\n99999999999 3 4\n200000000 3 1\n"));
  EXPECT_EQ(split.train, (Ratings{{0, 1, 0}, {1, 0, 0}, {5, 4, 1}, 2, 2}));
  EXPECT_EQ(names(split.user_names), (Names{"200000000", "99999999999"}));
}

TEST_F(RatingsTest, A_header_identifies_the_columns_in_any_order) {
  const char* const texts[] = {
      "timestamp,rating,movieId,userId\n9,5,7,0\n9,3.5,0,1\n9,-1,2,4\n",
      "\"Book-Rating\";\"User-ID\";\"ISBN\"\r\n\"5\";\"0\";\"7\"\r\n\"3.5\";\"1\";\"0\"\r\n-1;4;"
      "2\r\n",
      "\"item\"\t\"user\"\t\"score\"\n7\t0\t5\n0\t1\t3.5\n2\t4\t-1\n",
      "Id,ProductId,UserId,Score,Summary,Text\n1,7,0,5,\"good, \"\"very\"\"\",\"two\nlines\"\n"
      "2,0,1,3.5,,\n3,2,4,-1,a,b\n"};
  for (const char* text : texts) EXPECT_EQ(read(text), three_) << text;
}

TEST_F(RatingsTest, Columns_can_be_selected_by_name_or_by_number) {
  RatingsOptions options{.columns = {{"user", {"who"}}, {"item", {"what"}}, {"rating", {"4"}}}};
  EXPECT_EQ(
      read_ratings(folder_.write("r", "what|who|when|how\n7|0|3|5\n0|1|3|3.5\n2|4|3|-1\n"), options)
          .train,
      three_);
  EXPECT_EQ(error("what,who\n1,2\n", options),
            "`data.columns.rating` is \"4\", but the columns of FILE are `what`, `who`");
  options.columns = {{"item", {"titel"}}};
  EXPECT_EQ(error("name,title,stars\n1,2,3\n", options),
            "`data.columns.item` is \"titel\", but the columns of FILE are `name`, `title`, "
            "`stars`: did you mean `title`?");
  options.columns = {{"rating", {"5"}}};
  EXPECT_EQ(error("1 2 3 4\n", options),
            "`data.columns.rating` is \"5\", but the columns of FILE are 1 to 4");
}

TEST_F(RatingsTest, Clicks_need_no_rating) {
  const RatingsOptions options{.clicks = true};
  const float kClick = std::numeric_limits<float>::infinity();
  const Ratings clicks{{0, 1, 4}, {7, 0, 2}, {kClick, kClick, kClick}, 5, 8};
  for (const char* text :
       {"0 7\n1 0\n4 2\n", "0\t7\n1\t0\r\n4\t2", "customer,product\n0,7\n1,0\n4,2\n",
        "user_id,item_id,timestamp\n0,7,99\n1,0,99\n4,2,99\n"}) {
    EXPECT_EQ(read_ratings(folder_.write("clicks", text), options).train, clicks) << text;
  }
  const std::string path = folder_.write("mixed", "user,item\n0,7\n1,0,3.5\n4,2 \r\n");
  EXPECT_EQ(read_ratings(path, options).train,
            (Ratings{{0, 1, 4}, {7, 0, 2}, {kClick, 3.5F, kClick}, 5, 8}));
  EXPECT_EQ(error("1 2\n1\n", options), "FILE:2: expected `user item`, found `1`");
  EXPECT_EQ(error("1 2\n", {.fold_column = 4, .test_fold = 1, .clicks = true}),
            "FILE:1: expected a fold in column 4, found `1 2`");
}

TEST_F(RatingsTest, A_file_of_clicks_is_rejected_when_ratings_are_expected) {
  EXPECT_EQ(error("1 2\n3 4\n"), "FILE:1: expected `user item rating`, found `1 2`");
  EXPECT_EQ(error("user_id,item_id,timestamp\n0,7,99\n"),
            "no column of FILE looks like ratings; name it with data.columns.rating");
}

TEST_F(RatingsTest, A_file_to_score_needs_the_column_of_ratings_unless_it_has_clicks) {
  EXPECT_EQ(error("1,2,3\n1,2,\n1,2\n", {.to_score = true}),
            "FILE:3: expected `user,item,rating`, found `1,2`");
}

TEST_F(RatingsTest, A_missing_value_is_an_error_or_is_skipped_and_counted) {
  const std::string text =
      "user,isbn,stars\nann,\"x\ny\",1\nann,a,5\nann,b,\n,a,3\nbob,a,NA\nbob,b,4\n";
  const std::string path = folder_.write("r", text);
  const std::string want = path + ":2: expected `user,isbn,stars`, found `ann,\"x\\x0ay\",1`";
  EXPECT_EQ(error_of([&] { read_ratings(path); }), want + std::string(kSkipBad));
  const RatingsSplit split = read_ratings(path, {.skip_bad = true});
  EXPECT_EQ(split.train, (Ratings{{0, 1}, {0, 1}, {5, 4}, 2, 2}));
  EXPECT_EQ(split.skipped.count, 4u);
  EXPECT_EQ(split.skipped.first, want);
  EXPECT_EQ(error("user,isbn,stars\nann,b,\n", {.skip_bad = true}),
            "FILE holds no ratings: FILE:2: expected `user,isbn,stars`, found `ann,b,`");
}

TEST_F(RatingsTest, A_test_file_without_a_header_uses_the_columns_of_the_training_file) {
  const RatingsSplit split = read_both(folder_.write("train", "item,user,stars\na,ann,5\n"),
                                       folder_.write("test", "b,ann,1\na,7,2\n"));
  EXPECT_EQ(split.train, (Ratings{{0}, {0}, {5}, 2, 2}));
  EXPECT_EQ(split.test, (Ratings{{0, 1}, {1, 0}, {1, 2}, 2, 2}));
  EXPECT_EQ(names(split.user_names), (Names{"ann", "7"}));
}

TEST_F(RatingsTest, The_header_of_the_first_file_applies_to_all_files_without_one) {
  const std::string parts = folder_.write("1", "item,user,stars\na,ann,5\n") + "," +
                            folder_.write("2", "b,bob,4\n") + "," + folder_.write("3", "c,cy,3\n");
  const RatingsSplit split = read_both(parts, folder_.write("test", "a,bob,1\n"));
  EXPECT_EQ(names(split.user_names), (Names{"ann", "bob", "cy"}));
  EXPECT_EQ(names(split.item_names), (Names{"a", "b", "c"}));
}

TEST_F(RatingsTest, A_column_with_an_unusual_name_has_the_same_role_in_every_file) {
  const RatingsSplit split = read_both(folder_.write("train", "who,what,how\nann,a,5\n"),
                                       folder_.write("test", "what,who,how\nb,bob,1\n"));
  EXPECT_EQ(names(split.user_names), (Names{"ann", "bob"}));
  EXPECT_EQ(names(split.item_names), (Names{"a", "b"}));
}

TEST_F(RatingsTest, The_files_of_a_folder_or_pattern_are_read_as_one_file) {
  std::filesystem::create_directory(folder_.path("parts"));
  folder_.write("parts/1.csv", "user,item,rating\nann,x,5\n");
  folder_.write("parts/2.csv", "item,user,rating\ny,bob,4\n");
  folder_.write("parts/3.csv", "y,ann,3\n");
  for (const char* list : {"parts", "parts/*.csv"}) {
    const RatingsSplit split = read_ratings(folder_.path(list));
    EXPECT_EQ(names(split.user_names), (Names{"ann", "bob"}));
    EXPECT_EQ(split.train.value, (BigArray<float>{5, 4, 3}));
  }
}

TEST_F(RatingsTest, The_same_fraction_of_ratings_is_held_out_each_time) {
  std::string text;
  for (int i = 0; i < 10'000; ++i) text += std::to_string(i) + " 1 " + std::to_string(i) + "\n";
  const std::string path = folder_.write("r", text);
  const auto held = [&] {
    RatingsSplit split = hemiola::read_ratings(path);
    hold_out(split, 0.1);
    split = test::as_written(std::move(split));
    EXPECT_EQ(split.train.size() + split.test.size(), 10'000u);
    EXPECT_EQ(split.test.users, 10'000u);
    for (const Ratings* r : {&split.train, &split.test}) {
      for (size_t i = 0; i < r->size(); ++i) EXPECT_EQ(static_cast<float>(r->user[i]), r->value[i]);
    }
    return split.test;
  };
  EXPECT_NEAR(static_cast<double>(held().size()), 1000, 100);
  EXPECT_EQ(held(), held());
}

TEST_F(RatingsTest, A_rating_that_is_not_finite_is_reported) {
  for (const std::string value : {"nan", "NaN", "-nan", "inf", "-INF", "infinity", "1e39", "-1e400",
                                  "9999999999999999999999999999999999999999999"}) {
    EXPECT_EQ(error("1 2 " + value + "\n"),
              "FILE:1: the rating `" + value + "` is not a finite number that fits a float");
  }
}

TEST_F(RatingsTest, A_file_without_ratings_is_reported) {
  EXPECT_EQ(error(""), "FILE is empty");
  EXPECT_EQ(error("# nothing\n\n"), "FILE holds no ratings");
}

TEST_F(RatingsTest, Unprintable_bytes_are_escaped_in_the_error) {
  EXPECT_EQ(error(std::string("\x00\x01\xfe\n", 4)),
            "FILE:1: expected `user item rating`, found `\\x00\\x01\\xfe`");
}

TEST_F(RatingsTest, Wrong_folds_are_reported) {
  const RatingsOptions options{.fold_column = 4, .test_fold = 9};
  EXPECT_EQ(error("1 2 3 2\n1 2 3 1\n1 2 3 2\n", options),
            "no line of FILE has fold 9 in column 4, so there is nothing to test on; "
            "set data.test_fold to one of 1, 2");
  EXPECT_EQ(error("1 2 3 9\n", options),
            "all lines of FILE have fold 9 in column 4, so there is nothing to train on");
  EXPECT_EQ(error("1 2 3 9\n1 2 3\n", options),
            "FILE:2: expected a fold in column 4, found `1 2 3`");
  EXPECT_EQ(error("1 2 3 9\n1 2 3 b\n", options),
            "FILE:2: expected a fold (a whole number) in column 4, found `b`");
  EXPECT_EQ(error("1 2 3\n", {.fold_column = 2}),
            "data.fold_column = 2 is the column of the items; folds need a column of their own");
}

TEST_F(RatingsTest, A_test_file_together_with_a_fold_column_is_rejected) {
  EXPECT_EQ(error_of([] { read_both("a", "b", {.fold_column = 4}); }),
            "a test file and fold_column = 4 cannot be used together; remove one of them");
}

TEST_F(RatingsTest, A_truncated_gzip_file_is_reported) {
  const std::string compressed = test::gzip("1 2 3\n4 5 6\n");
  const std::string path = folder_.write("ratings.gz", compressed.substr(0, compressed.size() - 5));
  EXPECT_EQ(error_of([&] { read_ratings(path); }),
            path + " ends in the middle of the compressed data");
}

TEST_F(RatingsTest, Threads_do_not_change_what_is_read) {
  std::string text;
  for (int i = 0; i < 300'000; ++i) {
    text +=
        std::to_string(i) + " " + std::to_string(i % 977) + " " + std::to_string(i % 5) + ".5\n";
  }
  const std::string path = folder_.write("many", text);
  const Ratings one = read_ratings(path).train;
  EXPECT_EQ(one.size(), 300'000u);
  EXPECT_EQ(one.user[299'999], 299'999u);
  EXPECT_TRUE(one == read_ratings(path, {}, test::on_threads).train);
}

TEST(RatingsDataTest, MovieLens_1M_has_its_published_counts) {
  const std::string path = test::shared_data("ml-1m/ratings.tsv.zst");
  if (path.empty()) GTEST_SKIP() << "../shared/data/ml-1m is not here";
  const size_t sizes[] = {200'355, 200'030, 200'026, 200'039, 199'753};
  for (int32_t fold = 1; fold <= 5; ++fold) {
    const RatingsSplit split = read_ratings(path, {.fold_column = 4, .test_fold = fold});
    EXPECT_EQ(split.test.size(), sizes[fold - 1]);
    EXPECT_EQ(split.train.size() + split.test.size(), 1'000'203u);
    EXPECT_EQ(split.train.users, 6040u);
    EXPECT_EQ(split.train.items, 3706u);
  }
  const Ratings all = read_ratings(path).train;
  double sum = 0;
  for (const float v : all.value) sum += v;
  EXPECT_NEAR(sum / static_cast<double>(all.size()), 3.5816, 1e-4);
}

TEST_F(RatingsTest, The_keys_of_json_lines_are_never_read_as_a_user_and_an_item) {
  const std::string path = folder_.write(
      "clicks.jsonl", "{\"who\":\"ann\",\"what\":\"dune\"}\n{\"who\":\"bob\",\"what\":\"emma\"}\n");
  EXPECT_EQ(names(read_ratings(path, {.clicks = true}).user_names), (Names{"ann", "bob"}));
}

TEST_F(RatingsTest, A_first_line_without_a_rating_is_not_taken_for_a_header) {
  const std::string path = folder_.write("pairs.csv", "ann,dune,\nbob,emma,4\n");
  EXPECT_EQ(read_ratings(path, {.clicks = true, .to_score = true}).train.size(), 2u);
}

TEST_F(RatingsTest, The_index_of_a_data_frame_is_not_taken_for_the_ratings) {
  const std::string path = folder_.write("pairs.csv", ",userId,movieId\n0,1,2\n1,1,3\n");
  const Ratings pairs = read_ratings(path, {.clicks = true, .to_score = true}).train;
  EXPECT_EQ(pairs.value[1], std::numeric_limits<float>::infinity());
}

}  // namespace
}  // namespace hemiola
