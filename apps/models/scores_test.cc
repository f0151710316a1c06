#include "models/scores.h"

#include <gtest/gtest.h>

#include <cmath>

namespace hemiola {
namespace {

TEST(Scores, A_line_has_the_shortest_text_of_each_number) {
  std::string text;
  const ScoreLines lines({"score", "rank"}, false);
  lines.add(text, {0.1F, 3});
  lines.add(text, {-1e-20F, 1.5F});
  lines.add(text, {std::nanf(""), std::nanf("")});
  EXPECT_EQ(text, "0.1\t3\n-1e-20\t1.5\nnan\tnan\n");
  EXPECT_EQ(lines.header(), "score\trank\n");
}

TEST(Scores, As_JSON_each_line_is_an_object) {
  std::string text;
  const ScoreLines lines({"score", "rank"}, true);
  lines.add(text, {0.1F, 3});
  lines.add(text, {std::nanf(""), 1});
  EXPECT_EQ(text, "{\"score\": 0.1, \"rank\": 3}\n{\"score\": null, \"rank\": 1}\n");
  EXPECT_EQ(lines.header(), "");
}

TEST(Scores, Parts_are_written_in_order_and_their_metric_sums_are_added) {
  std::string text;
  const ScoreRequest request{.run =
                                 [](size_t count, const auto& task) {
                                   for (size_t i = count; i-- > 0;) task(i);
                                 },
                             .write = [&](std::string_view lines) { text += lines; }};
  const auto sums =
      write_scores(201, 2, 1, request, [](size_t begin, size_t end, auto& lines, auto part_sums) {
        for (size_t i = begin; i < end; ++i) lines += std::to_string(i) + " ", part_sums[0] += 1;
      });
  EXPECT_EQ(sums, std::vector<double>{201});
  std::string all;
  for (int i = 0; i < 201; ++i) all += std::to_string(i) + " ";
  EXPECT_EQ(text, all);
}

TEST(Scores, A_whole_number_such_as_a_class_has_no_exponent) {
  std::string text;
  ScoreLines({"class", "score"}, false).add(text, {100000, 1e20F});
  EXPECT_EQ(text, "100000\t1e+20\n");
}

}  // namespace
}  // namespace hemiola
