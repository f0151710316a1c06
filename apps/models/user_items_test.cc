#include "models/user_items.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/io/files_for_test.h"
#include "models/scores_for_test.h"

namespace hemiola {
namespace {

// Three users, then four items, with a bias each. User 0 rated item 2, and user 2 the items 0
// and 1.
class RatingAnswers : public ScoresTest {
 protected:
  explicit RatingAnswers(const std::string& known = "2: 0 1\n0: 2\n") {
    Manifest manifest;
    manifest.model = "mf";
    manifest.facts = {{"users", 3}, {"items", 4}, {"factors", 1}, {"biases", 1}, {"mean", 3}};
    save_model(folder_.path("model"), manifest,
               {{"factors", {{1, 0}, {5, 5}, {2, 1}, {0, 1}, {1, 0}, {-1, 0}, {9, 9}}, {}}}, 1,
               known);
  }
  std::string ask(const PredictOptions& question, std::vector<std::string> parts) {
    std::string text;
    const ModelReader model(folder_.path(""));
    for (const Answer& a : predictor_for(question, model)->answer(parts, 10)) {
      text += a.name + "=" + std::to_string(static_cast<int>(a.score)) + " ";
    }
    return text;
  }
};

TEST_F(RatingAnswers, Recommendations_leave_out_the_items_that_the_user_rated) {
  EXPECT_EQ(ask({.user = "0"}, {"0"}), "item 0=4 item 1=4 ");
  EXPECT_EQ(ask({.user = "2"}, {"2"}), "item 2=2 ");
  EXPECT_EQ(ask({.user = "0", .item = "2"}, {"0", "2"}), "item 2=2 ");
}

TEST_F(RatingAnswers, An_item_that_similar_users_chose_may_rank_above_a_higher_rated_one) {
  Manifest manifest;
  manifest.model = "mf";
  manifest.facts = {{"users", 3}, {"items", 4}, {"factors", 1}, {"biases", 0}, {"mean", 3}};
  save_model(folder_.path("model"), manifest,
             {{"factors", {{1}, {1}, {1}, {0}, {0}, {0.5F}, {9}}, {}}}, 1,
             "0: 0\n1: 0 1\n2: 2 3\n");
  EXPECT_EQ(ask({.user = "0"}, {"0"}), "item 1=3 item 3=12 item 2=3 ");
}

TEST_F(RatingAnswers, An_id_that_is_not_in_the_training_data_is_reported) {
  EXPECT_EQ(test::error_of([&] { ask({.user = "1"}, {"1"}); }), "no user 1 in the training data");
  EXPECT_EQ(test::error_of([&] { ask({.user = "9"}, {"9"}); }), "no user 9 in the training data");
  EXPECT_EQ(test::error_of([&] { ask({.user = "0", .item = "3"}, {"0", "3"}); }),
            "no item 3 in the training data");
}

TEST_F(RatingAnswers, Each_line_gets_a_prediction_and_the_rmse_covers_lines_with_a_rating) {
  const ScoredFile scored = score("0 0 5\n2 2\n1 0 3\n0 3 1\n2 0 6\n");
  EXPECT_EQ(written_, "4\n2\n4\n3\n5\n") << "for an unknown id: the mean and the other bias";
  EXPECT_EQ(scored.unscored, 2U);
  EXPECT_EQ(scored.first_unscored_reason, "no user 1 in the training data");
  EXPECT_EQ(scored.evaluated, 4U);
  ASSERT_EQ(scored.quality.size(), 1U);
  EXPECT_EQ(scored.quality[0].name, "rmse");
  EXPECT_DOUBLE_EQ(scored.quality[0].value, std::sqrt((1 + 1 + 4 + 1) / 4.0));
  EXPECT_TRUE(score("0 0\n", true).quality.empty());
  EXPECT_EQ(written_, "{\"rating\": 4}\n");
}

// Users and items have the same names, as when friends are recommended. All rows are equal, and
// ask() returns every item that is not left out.
class FriendAnswers : public ScoresTest {
 protected:
  std::string ask(const std::vector<std::string>& names, const std::string& known,
                  const std::string& user, const std::string& model_name = "mf") {
    Manifest manifest;
    manifest.model = model_name;
    const auto users = static_cast<uint32_t>(names.size());
    manifest.facts = {
        {"users", users}, {"items", users}, {"factors", 1}, {"biases", 0}, {"mean", 3}};
    std::vector<std::string> rows;
    for (const char* kind : {"user ", "item "}) {
      for (const std::string& name : names) rows.push_back(kind + name);
    }
    const std::vector<std::vector<float>> values(rows.size(), {0.0F});
    save_model(folder_.path("model"), manifest, {{"factors", values, rows}}, 1, known);
    std::string answers;
    const ModelReader model(folder_.path(""));
    for (const Answer& a : predictor_for({.user = user}, model)->answer({&user, 1}, 1000)) {
      answers += a.name.substr(5) + " ";
    }
    return answers;
  }
};

TEST_F(FriendAnswers, A_user_is_not_recommended_the_item_with_the_same_name) {
  const std::vector<std::string> names = {"ann", "ben", "eve"};
  for (const char* model : {"mf", "ranking"}) {
    EXPECT_EQ(ask(names, "0: 1 2\n1: 2\n2: 0 1\n", "ben", model), "ann ");
  }
}

TEST_F(FriendAnswers, Equal_numeric_ids_mean_one_person_if_no_user_chose_their_own_id) {
  std::vector<std::string> names;
  std::string friends, films;
  for (uint32_t user = 0; user < 40; ++user) {
    names.push_back(std::to_string(user));
    std::vector<uint32_t> others, taken;
    for (uint32_t item = 0; item < 40; ++item) {
      if (item != user && (item + user) % 3 > 0) others.push_back(item);
      if ((item + user) % 3 > 0) taken.push_back(item);
    }
    friends += KnownItems::line(user, others);
    films += KnownItems::line(user, taken);
  }
  const auto recommends_own_id = [&](const std::string& known) {
    return (" " + ask(names, known, "30")).contains(" 30 ");
  };
  EXPECT_FALSE(recommends_own_id(friends));
  EXPECT_TRUE(recommends_own_id(films));
}

class OldRatingAnswers : public RatingAnswers {
 protected:
  OldRatingAnswers() : RatingAnswers("") {}
};

TEST_F(OldRatingAnswers, A_model_that_was_saved_without_known_items_recommends_all_items) {
  EXPECT_EQ(ask({.user = "0"}, {"0"}), "item 3=21 item 0=4 item 1=4 item 2=2 ");
}

}  // namespace
}  // namespace hemiola
