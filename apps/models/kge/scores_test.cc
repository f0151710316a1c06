#include "models/kge/scores.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "models/scores_for_test.h"

namespace hemiola {
namespace {

// With DistMult and one value per row, the score of (h, r, t) is the product of three numbers.
class KgeScores : public ScoresTest {
 protected:
  KgeScores() {
    Manifest manifest;
    manifest.model = "kge";
    manifest.settings = {{"model.scorer", "distmult"},
                         {"model.dim", "1"},
                         {"model.norm", "1"},
                         {"model.reciprocal", "false"},
                         {"data.train", folder_.path("train.txt")}};
    save_model(folder_.path("model"), manifest,
               {{"entities", {{1}, {2}, {3}, {4}}, {"one", "two", "three", "four"}},
                {"relations", {{1}, {-1}}, {"likes", "hates"}}});
    folder_.write("train.txt", "one\tlikes\tfour\n");
  }
};

TEST_F(KgeScores, A_triple_gets_its_score_and_the_filtered_ranks_of_its_tail_and_head) {
  const ScoredFile scored = score("one\tlikes\ttwo\none\tlikes\tnobody\ntwo\thates\ttwo\n");
  // For (one likes ?), the tails `three` and `four` score higher than `two`. But `four` is in the
  // training data, so it is filtered out.
  EXPECT_EQ(written_, "2\t2\t4\nnan\tnan\tnan\n-4\t2\t2\n");
  EXPECT_EQ(scored.unscored, 1U);
  EXPECT_EQ(scored.first_unscored_reason, "no `nobody` in the training data");
  EXPECT_EQ(scored.evaluated, 2U);
  EXPECT_EQ(scored.quality.size(), 4U);
  EXPECT_EQ(scored.quality[0].name, "mrr");
  EXPECT_DOUBLE_EQ(scored.quality[0].value, (0.5 + 0.25 + 0.5 + 0.5) / 4);
  EXPECT_TRUE(scored.note.empty());
}

TEST_F(KgeScores, Training_triples_are_not_filtered_out_if_their_file_is_missing) {
  std::filesystem::remove(folder_.path("train.txt"));
  const ScoredFile scored = score("one\tlikes\ttwo\n");
  EXPECT_EQ(written_, "2\t3\t4\n");
  EXPECT_EQ(scored.note, folder_.path("train.txt") +
                             " was not found, so its triples are not filtered out of the ranking");
}

}  // namespace
}  // namespace hemiola
