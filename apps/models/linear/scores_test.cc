#include "models/linear/scores.h"

#include <gtest/gtest.h>

#include <cmath>

#include "hemiola/io/files_for_test.h"
#include "models/scores_for_test.h"

namespace hemiola {
namespace {

// save() writes a model with weights for the features 1, 2 and 3, and a bias of 0.5.
class LinearScores : public ScoresTest {
 protected:
  void save(const std::string& loss) {
    Manifest manifest;
    manifest.model = "linear";
    manifest.settings = {{"model.loss", loss}, {"data.kind", "libsvm"}, {"data.first_index", "1"}};
    manifest.facts["first_index"] = 1;
    save_model(folder_.path("model"), manifest, {{"weights", {{1}, {-2}, {4}, {0.5F}}, {}}}, 1,
               "\n1\n2\n");
  }
  std::vector<double> numbers() const {
    std::vector<double> all;
    for (size_t at = 0; at < written_.size(); at = written_.find('\n', at) + 1) {
      all.push_back(std::stod(written_.substr(at)));
    }
    return all;
  }
};

TEST_F(LinearScores, Regression_scores_are_weighted_sums_that_ignore_unknown_features) {
  save("squared");
  const ScoredFile scored = score("3.5 1:1 3:0.5\n-2.5 2:1\n0.5 9:7\n\n0.5 # nothing\n");
  EXPECT_EQ(written_, "3.5\n-1.5\n0.5\n\n0.5\n");
  ASSERT_EQ(scored.quality.size(), 1U);
  EXPECT_EQ(scored.quality[0].name, "rmse");
  EXPECT_DOUBLE_EQ(scored.quality[0].value, 0.5);
  EXPECT_EQ(scored.evaluated, 4U);
}

TEST_F(LinearScores, Logistic_scores_are_the_probability_of_the_second_class) {
  save("logistic");
  const ScoredFile scored = score("2 1:1\n1 2:1\n1 3:1\n");
  const auto found = numbers();
  ASSERT_EQ(found.size(), 3U);
  EXPECT_NEAR(found[0], 1 / (1 + std::exp(-1.5)), 1e-6);
  EXPECT_NEAR(found[1], 1 / (1 + std::exp(1.5)), 1e-6);
  EXPECT_NEAR(found[2], 1 / (1 + std::exp(-4.5)), 1e-6);
  std::map<std::string, double> quality;
  for (const Metric& m : scored.quality) quality[m.name] = m.value;
  EXPECT_DOUBLE_EQ(quality["accuracy"], 2.0 / 3);
  EXPECT_DOUBLE_EQ(quality["auc"], 0.5);
  EXPECT_NEAR(quality["log_loss"], (2 * std::log1p(std::exp(-1.5)) + std::log1p(std::exp(4.5))) / 3,
              1e-6);
}

TEST_F(LinearScores, No_metrics_are_computed_from_labels_that_are_not_classes_of_the_model) {
  save("logistic");
  const ScoredFile scored = score("0 1:1\n0 2:1\n");
  EXPECT_EQ(numbers().size(), 2U);
  EXPECT_TRUE(scored.quality.empty());
}

TEST_F(LinearScores, Large_indices_are_looked_up_by_row_name_and_the_mean_label_is_added) {
  Manifest manifest;
  manifest.model = "linear";
  manifest.settings = {{"model.loss", "squared"}, {"data.kind", "libsvm"}};
  manifest.facts["mean"] = 2000;
  save_model(folder_.path("model"), manifest,
             {{"weights", {{1}, {-2}, {0}}, {"17", "4000000000", "bias"}}});
  score("0 17:1\n0 4000000000:1 18:1\n0 1:1\n");
  EXPECT_EQ(written_, "2001\n1998\n2000\n");
}

TEST_F(LinearScores, A_table_may_have_other_columns_in_another_order_and_no_label) {
  Manifest manifest;
  manifest.model = "linear";
  manifest.settings = {{"model.loss", "logistic"}, {"data.kind", "table"}};
  save_model(folder_.path("model"), manifest,
             {{"weights",
               {{-40}, {40}, {0}, {60}, {0}, {0}},
               {"age 29", "age 30", "age missing", "job=painter", "job=", "bias"}}},
             1, "happy\nno\nyes\nid\tleft out\nage\tnumber\njob\tword\nhappy\tlabel\n");
  const ScoredFile scored = score("job,happy,age,more\npainter,yes,29,x\n,no,30,x\nnone,,,x\n");
  EXPECT_EQ(written_, "probability\n1\n1\n0.5\n");
  EXPECT_EQ(scored.evaluated, 2U);
  EXPECT_EQ(scored.quality.back().name, "accuracy");
  EXPECT_EQ(scored.quality.back().value, 0.5);
  EXPECT_EQ(score("7,10,mason,no\n7,50,painter,yes\n").evaluated, 2U);
  EXPECT_EQ(written_.substr(written_.find('\n')), "\n1\n");
  EXPECT_EQ(score("7,50,painter\n").evaluated, 0U);
  EXPECT_EQ(written_, "1\n");
  EXPECT_EQ(test::error_of([&] { score("job,id\npainter,1\n"); }),
            folder_.path("new.txt") + " has no column `age`, which the model was trained on");
}

TEST_F(LinearScores, The_error_for_a_malformed_line_names_the_file_and_the_line) {
  save("logistic");
  EXPECT_EQ(
      test::error_of([&] { score("1 1:1\n1 x\n"); }),
      folder_.path("new.txt") + ":2: expected `index:value`, found `x`" + std::string(kSkipBad));
}

}  // namespace
}  // namespace hemiola
