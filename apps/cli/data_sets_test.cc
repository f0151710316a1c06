#include "cli/data_sets.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "data/generated/fashion_mnist.h"
#include "data/graphs/triples.h"
#include "data/tabular/libsvm.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace hemiola {
namespace {

TEST(DataSets, An_unknown_name_is_reported_with_a_similar_name_if_there_is_one) {
  const auto error = [](const std::string& name) {
    try {
      make_data_set({.name = name, .out = "none"});
    } catch (const Error& e) {
      return std::string(e.what());
    }
    return std::string();
  };
  EXPECT_EQ(error("wordnt"), "unknown data set `wordnt`: did you mean `wordnet`?");
  EXPECT_EQ(error("imagenet22k"), "unknown data set `imagenet22k`; `hemiola data` lists them");
}

TEST(DataSets, The_help_lists_the_data_sets) {
  EXPECT_NE(data_sets_help().find("wordnet  knowledge graph"), std::string::npos);
  EXPECT_NE(data_sets_help().find("fashion-mnist  images"), std::string::npos);
}

TEST(DataSets, Wordnet_is_made_as_files_that_can_be_trained_on) {
  if (!std::filesystem::exists("/usr/share/wordnet/data.noun")) {
    GTEST_SKIP() << "wordnet-base is not installed";
  }
  const test::TempFolder temp;
  const std::string folder = temp.path("wordnet");
  const std::string summary = make_data_set({.name = "wordnet", .out = folder, .seed = 3});
  EXPECT_NE(summary.find("3134 to test"), std::string::npos) << summary;
  const TripleData data =
      read_triples(folder + "/train.txt", folder + "/valid.txt", folder + "/test.txt");
  EXPECT_EQ(data.test.size(), 3134u);
  EXPECT_EQ(data.trained_entities, data.entities.size());
  EXPECT_NE(data.entities.find("dog.n.01"), Dictionary::kNone);
}

TEST(DataSets, Fashion_mnist_is_made_as_files_that_can_be_trained_on) {
  if (!std::filesystem::exists(fashion_mnist_train())) {
    GTEST_SKIP() << "dataset-fashion-mnist is not installed";
  }
  const test::TempFolder temp;
  const std::string folder = temp.path("fashion");
  const std::string summary = make_data_set({.name = "fashion-mnist", .out = folder});
  EXPECT_NE(summary.find("60000 images to train on, 10000 to test"), std::string::npos) << summary;
  EXPECT_EQ(read_images(folder + "/t10k-images-idx3-ubyte", "").size(), 10'000u);
}

TEST(DataSets, A_synthetic_data_set_has_the_requested_number_of_examples) {
  const test::TempFolder temp;
  const std::string folder = temp.path("clicks");
  make_data_set({.name = "clicks", .out = folder, .examples = 1000});
  EXPECT_EQ(read_libsvm(folder + "/train.txt").examples.rows(), 900u);
  EXPECT_EQ(read_libsvm(folder + "/test.txt").examples.rows(), 100u);
}

}  // namespace
}  // namespace hemiola
