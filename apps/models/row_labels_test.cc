#include "models/row_labels.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

std::vector<std::vector<float>> rows(size_t n) { return std::vector<std::vector<float>>(n, {1}); }

struct Labelled {
  Labelled(const std::string& kind, const TestTable& table) {
    Manifest manifest;
    manifest.model = kind;
    if (kind == "mf") manifest.facts["users"] = 2;
    if (kind == "linear") manifest.facts["first_index"] = 1;
    save_model(folder.path("model"), manifest, {table});
    const ModelReader model(folder.path(""));
    labels = std::make_unique<RowLabels>(model, model.manifest().tables[0]);
  }
  std::string lookup_error(const std::string& name) {
    return test::error_of([&] { labels->find(name); });
  }

  test::TempFolder folder;
  std::unique_ptr<RowLabels> labels;
};

TEST(ModelLabels, A_name_is_found_and_the_error_for_a_missing_name_suggests_similar_ones) {
  Labelled names(
      "word2vec",
      {"words", rows(7), {"cat", "dog.n.01", "dog.n.02", "dogs", "Paris", "a b", "don"}});
  EXPECT_EQ(names.labels->find("dog.n.02"), 2U);
  EXPECT_EQ(names.labels->find("a b"), 5U);
  EXPECT_EQ(names.labels->label(4), "Paris");
  EXPECT_TRUE(names.labels->has_names());
  const std::string begin = "no row of table `words` is called ";
  EXPECT_EQ(names.lookup_error("dog"),
            begin + "`dog`; similar names: `dog.n.01`, `dog.n.02`, `dogs`");
  EXPECT_EQ(names.lookup_error("paris"), begin + "`paris`; similar names: `Paris`");
  EXPECT_EQ(names.lookup_error("dgo.n.01"),
            begin + "`dgo.n.01`; similar names: `dog.n.01`, `dog.n.02`");
  EXPECT_EQ(names.lookup_error("elephant"), begin + "`elephant`");
  EXPECT_EQ(names.lookup_error(""), begin + "``");
  EXPECT_EQ(names.labels->rows_of_same_kind(3).begin, 0U);
  EXPECT_EQ(names.labels->rows_of_same_kind(3).end, 7U);
}

TEST(ModelLabels, Rows_without_names_are_labelled_with_their_numbers) {
  Labelled numbers("count", {"weights", rows(3), {}});
  EXPECT_EQ(numbers.labels->find("2"), 2U);
  EXPECT_EQ(numbers.labels->label(2), "2");
  EXPECT_FALSE(numbers.labels->has_names());
  for (const char* wrong : {"3", "-1", "x", "", "1 ", "99999999999"}) {
    EXPECT_EQ(numbers.lookup_error(wrong), "`" + std::string(wrong) +
                                               "` is not a row of table `weights`: its rows have "
                                               "no names and are numbered from 0 to 2");
  }
}

TEST(ModelLabels, Features_are_numbered_as_in_the_file_and_the_last_row_is_the_bias) {
  Labelled features("linear", {"weights", rows(3), {}});
  EXPECT_EQ(features.labels->label(0), "1");
  EXPECT_EQ(features.labels->label(1), "2");
  EXPECT_EQ(features.labels->label(2), "bias");
  for (uint32_t row = 0; row < 3; ++row) {
    EXPECT_EQ(features.labels->find(features.labels->label(row)), row);
  }
  EXPECT_EQ(features.labels->row_of("0"), Dictionary::kNone);
  EXPECT_EQ(features.lookup_error("3"),
            "`3` is not a row of table `weights`: its rows are the features `1` to `2` and `bias`");
}

TEST(ModelLabels, Users_and_items_are_told_apart) {
  Labelled both("mf", {"factors", rows(5), {}});
  EXPECT_EQ(both.labels->find("user 1"), 1U);
  EXPECT_EQ(both.labels->find("item 2"), 4U);
  EXPECT_EQ(both.labels->label(1), "user 1");
  EXPECT_EQ(both.labels->label(2), "item 0");
  EXPECT_EQ(both.labels->rows_of_same_kind(1).end, 2U);
  EXPECT_EQ(both.labels->rows_of_same_kind(2).begin, 2U);
  for (const char* wrong : {"user 2", "item 3", "1", "user", "item x"}) {
    EXPECT_EQ(both.lookup_error(wrong),
              "`" + std::string(wrong) +
                  "` is not a row of table `factors`: its rows are `user 0` to "
                  "`user 1` and `item 0` to `item 2`");
  }
}

TEST(ModelLabels, Users_and_items_with_names_are_found_by_their_ids_too) {
  Labelled both("mf",
                {"factors", rows(5), {"user ann", "user 7", "item 7", "item dune", "item 8"}});
  EXPECT_EQ(both.labels->find("user 7"), 1U);
  EXPECT_EQ(both.labels->find("dune"), 3U);
  EXPECT_EQ(both.labels->find("ann"), 0U);
  EXPECT_EQ(both.labels->label(3), "item dune");
  EXPECT_EQ(both.labels->rows_of_same_kind(3).begin, 2U);
  EXPECT_EQ(both.lookup_error("7"),
            "`7` is both a user and an item; write \"item 7\" or \"user 7\"");
}

}  // namespace
}  // namespace hemiola
