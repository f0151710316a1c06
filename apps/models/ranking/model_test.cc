#include "models/model.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"
#include "models/scores_for_test.h"

namespace hemiola {
namespace {

using Answers = std::vector<std::pair<std::string, double>>;

// Three users, then four items. User 0 clicked item 2, and user 2 the items 0 and 1. Nobody clicked
// item 3.
class RankingAnswers : public ScoresTest {
 protected:
  RankingAnswers() {
    Manifest manifest;
    manifest.model = "ranking";
    manifest.facts = {{"users", 3}, {"items", 4}};
    save_model(folder_.path("model"), manifest,
               {{"factors", {{1, 2}, {-1, 0}, {0, 0}, {1, 1}, {2, 0}, {5, 5}, {-9, 9}}, {}}}, 1,
               "0: 2\n2: 0 1\n");
  }
  Answers ask(const PredictOptions& question, std::vector<std::string> parts) {
    Answers answers;
    const ModelReader model(folder_.path(""));
    for (const Answer& a : predictor_for(question, model)->answer(parts, 10)) {
      answers.emplace_back(a.name, a.score);
    }
    return answers;
  }
};

TEST_F(RankingAnswers, Recommendations_leave_out_the_items_that_the_user_clicked) {
  EXPECT_EQ(ask({.user = "0"}, {"0"}), (Answers{{"item 0", 3}, {"item 1", 2}}));
}

TEST_F(RankingAnswers, A_user_without_clicks_is_reported_as_unknown) {
  EXPECT_EQ(test::error_of([&] { ask({.user = "1"}, {"1"}); }), "no user 1 in the training data");
}

TEST_F(RankingAnswers, A_requested_item_is_scored_even_if_the_user_clicked_it) {
  EXPECT_EQ(ask({.user = "0", .item = "2"}, {"0", "2"}), (Answers{{"item 2", 15}}));
}

TEST_F(RankingAnswers, The_nearest_neighbour_of_an_item_is_an_item_and_not_a_user) {
  EXPECT_EQ(ask({.near = "item 0"}, {"item 0"})[0].first, "item 2");
}

TEST_F(RankingAnswers, A_file_is_scored_and_its_new_clicks_are_ranked_as_in_training) {
  const ScoredFile scored = score("0 0\n2 2\n1 0\n0 2\n");
  EXPECT_EQ(written_, "3\n0\n0.33333334\n15\n") << "a third of the users clicked item 0";
  EXPECT_EQ(scored.unscored, 1U);
  EXPECT_EQ(scored.evaluated, 3U) << "the last click is in the training data";
  std::map<std::string, double> quality;
  for (const Metric& m : scored.quality) quality[m.name] = m.value;
  // User 0's new click beats item 1, which is the only other one. User 2 has no others left.
  // User 1 is unknown, and item 0 comes last of three items that are equally popular.
  EXPECT_EQ(quality,
            (std::map<std::string, double>{{"auc", 2.0 / 3}, {"hit10", 1}, {"ndcg10", 2.5 / 3}}));
}

TEST_F(RankingAnswers, A_click_on_an_unknown_item_is_a_miss) {
  const ScoredFile scored = score("0 77\n");
  EXPECT_EQ(written_, "0\n");
  EXPECT_EQ(scored.evaluated, 1U);
  ASSERT_EQ(scored.quality.size(), 3U);
  for (const Metric& m : scored.quality) EXPECT_EQ(m.value, 0) << m.name;
}

TEST_F(RankingAnswers, A_comment_without_a_space_gets_an_empty_line) {
  score("0 0\n\n#note\n# note\n0 2\n%end\n");
  EXPECT_EQ(written_, "3\n\n\n\n15\n\n");
}

}  // namespace
}  // namespace hemiola
