#include "models/user_items.h"

#include <gtest/gtest.h>

#include <cmath>

#include "models/scores_for_test.h"

namespace hemiola {
namespace {

// Three users, then four items, with a bias each. User 0 rated item 2, and user 2 the items 0
// and 1.
class RatingAnswers : public ScoresTest {
 protected:
  explicit RatingAnswers(const std::string& known = "2: 0 1\n0: 2\n") {
    Manifest about;
    about.model = "mf";
    about.facts = {{"users", 3}, {"items", 4}, {"factors", 1}, {"biases", 1}, {"mean", 3}};
    save_model(folder_.path("model"), about,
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

TEST_F(RatingAnswers, The_best_items_come_without_those_that_the_user_rated) {
  EXPECT_EQ(ask({.user = "0"}, {"0"}), "item 0=4 item 1=4 ");
  EXPECT_EQ(ask({.user = "2"}, {"2"}), "item 2=2 ");
  EXPECT_EQ(ask({.user = "0", .item = "2"}, {"0", "2"}), "item 2=2 ");
}

TEST_F(RatingAnswers, What_similar_people_took_may_come_before_what_is_rated_higher) {
  Manifest about;
  about.model = "mf";
  about.facts = {{"users", 3}, {"items", 4}, {"factors", 1}, {"biases", 0}, {"mean", 3}};
  save_model(folder_.path("model"), about,
             {{"factors", {{1}, {1}, {1}, {0}, {0}, {0.5F}, {9}}, {}}}, 1,
             "0: 0\n1: 0 1\n2: 2 3\n");
  EXPECT_EQ(ask({.user = "0"}, {"0"}), "item 1=3 item 3=12 item 2=3 ");
}

TEST_F(RatingAnswers, A_number_that_never_occurred_is_reported) {
  EXPECT_EQ(refusal_of([&] { ask({.user = "1"}, {"1"}); }), "no user 1 in the training data");
  EXPECT_EQ(refusal_of([&] { ask({.user = "9"}, {"9"}); }), "no user 9 in the training data");
  EXPECT_EQ(refusal_of([&] {
              ask({.user = "0", .item = "3"}, {"0", "3"});
            }),
            "no item 3 in the training data");
}

TEST_F(RatingAnswers, A_file_gets_a_rating_for_each_line_and_the_error_where_it_has_some) {
  const ScoredFile scored = score("0 0 5\n2 2\n1 0 3\n0 3 1\n2 0 6\n");
  EXPECT_EQ(written_, "4\n2\n4\n3\n5\n") << "for an unknown id: the mean and the other bias";
  EXPECT_EQ(scored.unscored, 2U);
  EXPECT_EQ(scored.why, "no user 1 in the training data");
  EXPECT_EQ(scored.measured, 4U);
  ASSERT_EQ(scored.quality.size(), 1U);
  EXPECT_EQ(scored.quality[0].name, "rmse");
  EXPECT_DOUBLE_EQ(scored.quality[0].value, std::sqrt((1 + 1 + 4 + 1) / 4.0));
  EXPECT_TRUE(score("0 0\n", true).quality.empty());
  EXPECT_EQ(written_, "{\"rating\": 4}\n");
}

// Users and items of the same names. Every row is alike, so that all items are answers.
class FriendAnswers : public ScoresTest {
 protected:
  std::string ask(const std::vector<std::string>& names, const std::string& known,
                  const std::string& user, const std::string& model_name = "mf") {
    Manifest about;
    about.model = model_name;
    const auto users = static_cast<uint32_t>(names.size());
    about.facts = {{"users", users}, {"items", users}, {"factors", 1}, {"biases", 0}, {"mean", 3}};
    std::vector<std::string> rows;
    for (const char* kind : {"user ", "item "}) {
      for (const std::string& name : names) rows.push_back(kind + name);
    }
    const std::vector<std::vector<float>> values(rows.size(), {0.0F});
    save_model(folder_.path("model"), about, {{"factors", values, rows}}, 1, known);
    std::string answers;
    const ModelReader model(folder_.path(""));
    for (const Answer& a : predictor_for({.user = user}, model)->answer({&user, 1}, 1000)) {
      answers += a.name.substr(5) + " ";
    }
    return answers;
  }
};

TEST_F(FriendAnswers, Nobody_is_his_own_friend) {
  const std::vector<std::string> names = {"ann", "ben", "eve"};
  for (const char* model : {"mf", "ranking"}) {
    EXPECT_EQ(ask(names, "0: 1 2\n1: 2\n2: 0 1\n", "ben", model), "ann ");
  }
}

TEST_F(FriendAnswers, Numbers_are_the_same_things_if_nobody_has_taken_his_own) {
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
  const auto has = [&](const std::string& known) {
    return (" " + ask(names, known, "30")).find(" 30 ") != std::string::npos;
  };
  EXPECT_FALSE(has(friends));
  EXPECT_TRUE(has(films));
}

class OldRatingAnswers : public RatingAnswers {
 protected:
  OldRatingAnswers() : RatingAnswers("") {}
};

TEST_F(OldRatingAnswers, A_model_that_does_not_know_who_rated_what_answers_with_all_items) {
  EXPECT_EQ(ask({.user = "0"}, {"0"}), "item 3=21 item 0=4 item 1=4 item 2=2 ");
}

}  // namespace
}  // namespace hemiola
