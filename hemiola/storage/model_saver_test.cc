#include "hemiola/storage/model_saver.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/io/files_for_test.h"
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
    const std::string other_disks = nodes % 2 == 0 ? folder.path("others") : "";
    save_model(folder.path("model"), example_manifest(), tables, nodes, "", other_disks);
    EXPECT_TRUE(names_in(folder.path("others")).empty());
    const ModelReader model(folder.path(""));
    EXPECT_EQ(model.manifest().model, "word2vec");
    EXPECT_EQ(model.manifest().settings, example_manifest().settings);
    EXPECT_EQ(model.manifest().facts, example_manifest().facts);
    ASSERT_EQ(model.manifest().tables.size(), 2U);
    for (const TestTable& t : tables) {
      const StoredTable& stored = model.table(t.name);
      EXPECT_EQ(stored.shards.size(), std::min(nodes, 7U));  // the others have no rows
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

TEST(ModelSaver, A_leader_that_was_frozen_while_saving_does_not_damage_a_newer_model) {
  for (const bool has_written : {false, true}) {
    const test::TempFolder folder;
    const auto tables = example_model();
    const auto set = test_tables(tables, 0, 1);
    test::TransferNodes job(1);
    ModelSaver frozen(folder.path("model"), example_manifest(), test_data(tables), 1, 0);
    const auto write = [&] {
      job.run([&](auto, auto& port) { frozen.write(shards_of(*set), 0, port); });
    };
    frozen.fence();
    if (has_written) write();
    save_model(folder.path("model"), example_manifest(), example_model(9), 2);
    if (!has_written) write();
    test::TransferNodes(1).run([&](auto, WorkerPort& port) {
      EXPECT_THROW(frozen.publish(job.membership.members, port), Error);
    });
    const ModelReader model(folder.path(""));
    EXPECT_EQ(model.values(model.table("words")).rows, 9U);
  }
}

TEST(ModelSaver, An_interrupted_save_leaves_no_drafts) {
  const test::TempFolder folder;
  const auto tables = example_model();
  test::TransferNodes(1).run([&](auto, WorkerPort& port) {
    ModelSaver saver(folder.path("model"), example_manifest(), test_data(tables), 1, /*rank=*/1);
    saver.write(shards_of(*test_tables(tables, 1, 2)), 0, port);
  });
  EXPECT_TRUE(files_in(folder.path("")).empty());
}

// A node has lost its file, or offers one that is not its own.
TEST(ModelSaver, Without_the_right_shards_of_all_nodes_the_old_model_stays_as_it_was) {
  for (const char* forged : {"", "report.html", "manifest.json", "words.0.safetensors"}) {
    const test::TempFolder folder, other_disk;
    save_model(folder.path("model"), example_manifest(), {{"words", {{4, 5}}, {}}}, 1);
    const auto before = files_in(folder.path("model"));
    const auto tables = example_model();
    test::TransferNodes job(2);
    job.run([&](uint32_t rank, WorkerPort& port) {
      ModelSaver saver((rank == 0 ? folder : other_disk).path("model"), example_manifest(),
                       test_data(tables), 1, rank);
      saver.fence();
      saver.write(shards_of(*test_tables(tables, rank, 2)), 0, port);
      if (rank == 1) saver.remove_drafts();
      if (rank == 1 && *forged) {
        transfer::hold(port, "model",
                       {mix(1, 1), "", {Part::in_memory(forged, {Bytes::copy_of("evil")})}});
      }
      job.barrier(port);
      if (rank == 1) return;
      const std::string error =
          test::error_of([&] { saver.publish(job.membership.members, port); });
      EXPECT_NE(error.find(*forged ? "is no shard" : "cannot read"), error.npos) << error;
      saver.remove_drafts();
    });
    EXPECT_EQ(files_in(folder.path("model")), before);
    const ModelReader old(folder.path(""));
    EXPECT_EQ(old.values(old.table("words")).row(0)[1], 5);
  }
}

}  // namespace
}  // namespace hemiola
