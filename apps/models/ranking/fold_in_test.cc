#include "models/ranking/fold_in.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "models/scores_for_test.h"
#include "models/user_items.h"

namespace hemiola {
namespace {

// Two users, then three items. Nobody clicked item 2, so its row still has its initial values.
class FoldInTest : public ScoresTest {
 protected:
  FoldInTest() {
    Manifest manifest;
    manifest.model = "ranking";
    manifest.facts = {{"users", 2}, {"items", 3}, {"penalty", 0.1}};
    manifest.settings = {
        {"model.l2", "0.1"}, {"model.min_rating", "0"}, {"model.unclicked", "0.1"}};
    save_model(folder_.path("model"), manifest,
               {{"factors", {{1, 0}, {0, 1}, {1, 0}, {0, 1}, {-9, 9}}, {}}}, 1, "0: 0\n1: 1\n");
  }

  // `clicks` has a line "USER ITEM" for each click.
  UserItems with_clicks(const std::string& clicks) {
    const std::string extended = folder_.path("extended");
    std::filesystem::create_directory(extended);
    fold_in(ModelReader(folder_.path("")),
            read_ratings(folder_.write("new.txt", clicks), {.clicks = true}), extended);
    return UserItems(ModelReader(extended));
  }
};

TEST_F(FoldInTest, An_item_that_has_a_row_but_was_never_trained_is_fitted) {
  const UserItems model = with_clicks("0 2\n");
  EXPECT_GT(model.score("0", "2"), 0.5);
  EXPECT_NEAR(model.score("1", "2"), 0, 1e-6);
}

TEST_F(FoldInTest, A_user_and_an_item_that_cannot_be_fitted_stay_unknown) {
  UserItems model = with_clicks("7 8\n");
  EXPECT_GT(model.score("7", "0"), 0) << "an unknown user gets the item's popularity";
  const std::string users[] = {"0"};
  EXPECT_EQ(model.recommend(users, 10)[0].size(), 1U) << "only item 1 is known and not yet clicked";
}

}  // namespace
}  // namespace hemiola
