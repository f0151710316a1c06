#include "hemiola/storage/model_saver.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/io/test_files.h"
#include "hemiola/storage/model_for_test.h"
#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

std::set<std::string> files_in(const std::string& folder) {
  std::set<std::string> names;
  for (const auto& entry : fs::directory_iterator(folder)) names.insert(entry.path().filename());
  return names;
}

TEST(ModelSaver, The_shards_of_any_number_of_nodes_are_read_as_one_model) {
  for (const uint32_t nodes : {1U, 2U, 3U, 8U}) {
    const test::TempFolder folder;
    const auto tables = example_model();
    save_model(folder.path("model"), example_manifest(), tables, nodes);
    const ModelReader model(folder.path(""));
    EXPECT_EQ(model.manifest().model, "word2vec");
    EXPECT_EQ(model.manifest().settings, example_manifest().settings);
    EXPECT_EQ(model.manifest().facts, example_manifest().facts);
    ASSERT_EQ(model.manifest().tables.size(), 2U);
    for (const TestTable& t : tables) {
      const StoredTable& stored = model.table(t.name);
      EXPECT_EQ(stored.shards.size(), nodes);
      const Matrix values = model.values(stored);
      ASSERT_EQ(values.rows, t.rows.size());
      for (uint32_t r = 0; r < values.rows; ++r) {
        EXPECT_TRUE(std::equal(t.rows[r].begin(), t.rows[r].end(), values.row(r).begin())) << r;
      }
    }
    const Dictionary names = model.names(model.table("words"));
    ASSERT_EQ(names.size(), 7U);
    EXPECT_EQ(names.name(6), "word 6");
    EXPECT_EQ(model.names(model.table("plain")).size(), 0U);
  }
}

TEST(ModelSaver, A_sparse_table_is_read_row_by_row) {
  const TestTable items = example_sparse_table(300);
  for (const uint32_t nodes : {1U, 3U}) {
    const test::TempFolder folder;
    save_model(folder.path("model"), example_manifest(), {items}, nodes);
    const ModelReader model(folder.path(""));
    const StoredTable& stored = model.table("items");
    EXPECT_TRUE(stored.sparse());
    EXPECT_EQ(stored.optimizer, "adagrad");
    EXPECT_EQ(stored.rows_in_shards(), 300U);
    std::vector<uint64_t> ids(300);
    model.each_row(stored, [&](uint64_t id, std::span<const float> values) {
      ASSERT_EQ(values.size(), 2U);
      ids.at(static_cast<size_t>(values[0])) = id;
    });
    EXPECT_EQ(ids, items.ids);
    EXPECT_THROW(model.values(stored), Error);
  }
}

TEST(ModelSaver, The_known_text_is_saved_with_its_model_and_removed_with_it) {
  const test::TempFolder folder;
  save_model(folder.path("model"), example_manifest(), example_model(), 2, "3 5\n\n7\n");
  EXPECT_EQ(ModelReader(folder.path("")).known(), "3 5\n\n7\n");
  save_model(folder.path("model"), example_manifest(), example_model(), 2);
  EXPECT_EQ(ModelReader(folder.path("")).known(), "");
  EXPECT_FALSE(fs::exists(folder.path("model/known.txt")));
}

TEST(ModelSaver, A_new_model_replaces_the_old_one_and_keeps_unrelated_files) {
  const test::TempFolder folder;
  save_model(folder.path("model"), example_manifest(), example_model(), 3);
  folder.write("model/notes.txt", "mine");
  save_model(folder.path("model"), example_manifest(), {{"words", {{4, 5}}, {}}}, 1);
  EXPECT_EQ(files_in(folder.path("model")),
            (std::set<std::string>{"manifest.json", "notes.txt", "words.0.safetensors"}));
  const ModelReader model(folder.path(""));
  EXPECT_EQ(model.values(model.table("words")).row(0)[1], 5);
}

TEST(ModelSaver, An_invalid_manifest_is_replaced_too) {
  const test::TempFolder folder;
  fs::create_directories(folder.path("model"));
  folder.write("model/manifest.json", "{ half of");
  save_model(folder.path("model"), example_manifest(), example_model(), 2);
  EXPECT_EQ(ModelReader(folder.path("")).manifest().tables.size(), 2U);
}

TEST(ModelSaver, A_node_that_was_frozen_while_saving_does_not_damage_a_newer_model) {
  for (uint32_t frozen_at = 0; frozen_at < ModelSaver::kSteps; ++frozen_at) {
    const test::TempFolder folder;
    const auto tables = example_model();
    const auto set = test_tables(tables, 0, 1);
    ModelSaver frozen_saver(folder.path("model"), example_manifest(), test_data(tables), *set);
    frozen_saver.fence();
    std::vector<double> sums;
    for (uint32_t s = 0; s < ModelSaver::kSteps; ++s) {
      sums = frozen_saver.step(s, sums);
      if (s != frozen_at) continue;
      ModelSaver(folder.path("model"), example_manifest(), test_data(tables), *set).fence();
      save_model(folder.path("model"), example_manifest(), example_model(9), 2);
    }
    EXPECT_THROW(frozen_saver.finish(sums), Error);
    const ModelReader model(folder.path(""));
    EXPECT_EQ(model.values(model.table("words")).rows, 9U);
  }
}

// The other nodes learn of the failure, the old model stays, and no files are left over.
TEST(ModelSaver, When_one_node_fails_the_old_model_stays_as_it_was) {
  const test::TempFolder folder;
  save_model(folder.path("model"), example_manifest(), {{"words", {{4, 5}}, {}}}, 1);
  const auto before = files_in(folder.path("model"));
  folder.write("file", "no folder");
  const auto tables = example_model();
  const auto set0 = test_tables(tables, 0, 2), set1 = test_tables(tables, 1, 2);
  std::vector<std::unique_ptr<ModelSaver>> nodes;
  nodes.push_back(std::make_unique<ModelSaver>(folder.path("model"), example_manifest(),
                                               test_data(tables), *set0));
  nodes.push_back(std::make_unique<ModelSaver>(folder.path("file/x"), example_manifest(),
                                               test_data(tables), *set1));
  std::vector<double> sums;
  take_steps(nodes, sums);
  nodes[0]->finish(sums);
  EXPECT_EQ(nodes[0]->bytes(), 0U);
  EXPECT_EQ(test::error_of([&] { nodes[1]->finish(sums); }),
            "the model was not saved: cannot make the folder " + folder.path("file/x") +
                ": Not a directory");
  EXPECT_EQ(files_in(folder.path("model")), before);
  const ModelReader old(folder.path(""));
  EXPECT_EQ(old.values(old.table("words")).row(0)[1], 5);
}

TEST(ModelSaver, A_model_is_not_published_if_a_shard_of_any_table_has_not_arrived) {
  const auto tables = example_model();
  for (const TestTable& table : tables) {
    const test::TempFolder folder;
    const auto set0 = test_tables(tables, 0, 2), set1 = test_tables(tables, 1, 2);
    std::vector<std::unique_ptr<ModelSaver>> nodes;
    for (const TableSet* set : {set0.get(), set1.get()}) {
      nodes.push_back(std::make_unique<ModelSaver>(folder.path("model"), example_manifest(),
                                                   test_data(tables), *set));
    }
    std::vector<double> sums;
    take_steps(nodes, sums);
    ASSERT_TRUE(fs::remove(folder.path("model/" + table.name + ".1.safetensors")));
    EXPECT_THROW(nodes[0]->finish(sums), Error) << table.name;
    EXPECT_FALSE(folder.has("model/manifest.json")) << table.name;
  }
}

}  // namespace
}  // namespace hemiola
