#include "models/dense/scores.h"

#include <gtest/gtest.h>

#include <cmath>
#include <filesystem>

#include "data/images/idx.h"
#include "hemiola/io/files_for_test.h"
#include "models/scores_for_test.h"

namespace hemiola {
namespace {

// The images have one row of two pixels. The score of class 0 is the normalised left pixel, and
// that of class 1 is the right one.
class DenseScores : public ScoresTest {
 protected:
  DenseScores() {
    Manifest about;
    about.model = "dense";
    about.facts = {{"height", 1},  {"width", 2},  {"channels", 1},
                   {"classes", 2}, {"mean_0", 0}, {"deviation_0", 100}};
    save_model(folder_.path("model"), about, {{"output", {{1, 0}, {0, 1}, {0, 0}}, {}}});
    Images set;
    set.height = 1, set.width = 2, set.channels = 1, set.classes = 2;
    set.pixels = {200, 0, 0, 100, 100, 0};
    set.labels = {0, 1, 1};
    write_idx(set, images_, labels_);
  }

  const std::string images_ = folder_.path("new-images-idx3-ubyte"),
                    labels_ = folder_.path("new-labels-idx1-ubyte");
};

TEST_F(DenseScores, An_image_gets_its_class_and_the_probability) {
  const ScoredFile scored = score_at(images_);
  int classes[3];
  double probabilities[3];
  ASSERT_EQ(
      std::sscanf(written_.c_str(), "%d\t%lf\n%d\t%lf\n%d\t%lf\n", &classes[0], &probabilities[0],
                  &classes[1], &probabilities[1], &classes[2], &probabilities[2]),
      6);
  EXPECT_EQ(classes[0], 0);
  EXPECT_EQ(classes[1], 1);
  EXPECT_EQ(classes[2], 0);
  EXPECT_NEAR(probabilities[0], 1 / (1 + std::exp(-2)), 1e-6);
  EXPECT_NEAR(probabilities[1], 1 / (1 + std::exp(-1)), 1e-6);
  ASSERT_EQ(scored.quality.size(), 2U);
  EXPECT_EQ(scored.quality[0].name, "accuracy");
  EXPECT_DOUBLE_EQ(scored.quality[0].value, 2.0 / 3);
  EXPECT_EQ(scored.evaluated, 3U);
}

TEST_F(DenseScores, Images_need_no_labels) {
  score_at(images_);
  const std::string with_labels = written_;
  std::filesystem::remove(labels_);
  EXPECT_TRUE(score_at(images_).quality.empty());
  EXPECT_EQ(written_, with_labels);
  std::filesystem::rename(images_, folder_.path("new"));
  EXPECT_TRUE(score_at(folder_.path("new")).quality.empty());
  EXPECT_EQ(written_, with_labels);
}

TEST_F(DenseScores, Images_of_another_size_are_refused) {
  Images large;
  large.height = 2, large.width = 2, large.channels = 1;
  large.pixels.resize(4), large.labels.resize(1);
  write_idx(large, images_, labels_);
  EXPECT_EQ(test::error_of([&] { score_at(images_); }),
            "images of " + images_ + " are 2 x 2 x 1, but the model was trained on 1 x 2 x 1");
}

}  // namespace
}  // namespace hemiola
