#include "hemiola/unstable/storage/model_reader.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

TEST(ModelReading, A_missing_model_is_reported) {
  const test::TempFolder folder;
  EXPECT_EQ(test::error_of([&] { ModelReader(folder.path("none")); }),
            "there is no folder " + folder.path("none"));
  fs::create_directories(folder.path("run/model"));
  EXPECT_EQ(test::error_of([&] { ModelReader(folder.path("run/")); }),
            "there is no saved model in " + folder.path("run") +
                ": neither model/manifest.json nor manifest.json is there (a run saves its model "
                "when it ends, unless train.save is false)");
}

TEST(ModelReading, An_unknown_table_is_reported_with_a_suggestion_or_the_list_of_tables) {
  const test::TempFolder folder;
  save_model(folder.path("model"), example_manifest(), example_model());
  const ModelReader model(folder.path(""));
  const std::string prefix = "there is no table `";
  EXPECT_EQ(test::error_of([&] { model.table("word"); }),
            prefix + "word` in " + folder.path("model") + ": did you mean `words`?");
  EXPECT_EQ(test::error_of([&] { model.table("entities"); }),
            prefix + "entities` in " + folder.path("model") + "; its tables are `words`, `plain`");
}

class Damaged : public testing::Test {
 protected:
  void SetUp() override {
    save_model(folder.path("model"), example_manifest(), example_model(), 2);
  }

  std::string read_error() {
    return test::error_of([&] {
      const ModelReader model(folder.path(""));
      model.values(model.table("words"));
      model.names(model.table("words"));
    });
  }
  // Replaces node 0's shard, and the manifest to match.
  void replace_shard(const std::vector<uint32_t>& keys, uint64_t columns = 3) {
    const std::string name = "model/words.0.safetensors";
    std::vector<TensorInfo> tensors = {{"keys", DType::u32, {keys.size()}},
                                       {"values", DType::f32, {keys.size(), columns}},
                                       {"state", DType::f32, {keys.size(), 2}}};
    SafetensorsWriter file(folder.path(name), tensors);
    file.write(std::span<const uint32_t>(keys));
    file.write(std::vector<float>(keys.size() * (columns + 2)));
    file.commit();
    Manifest m = parse_manifest(folder.read("model/manifest.json"), "m");
    m.tables[0].shards[0].file.bytes = file.bytes();
    m.tables[0].shards[0].file.crc32 = file.crc32();
    folder.write("model/manifest.json", to_json(m));
  }

  const test::TempFolder folder;
  const std::string shard = "model/words.0.safetensors";
};

// Manifests of the first version have no kinds of rows and no checksum of their own.
TEST(ModelReading, A_model_of_the_first_version_opens) {
  const test::TempFolder folder;
  save_model(folder.path("model"), example_manifest(), example_model(), 2);
  std::string text = first_version(folder.read("model/manifest.json"));
  const std::string plain = "\"state_columns\": 0";
  text.replace(text.find(plain), plain.size(), plain + ", \"names\": null");
  folder.write("model/manifest.json", text);
  const ModelReader model(folder.path(""));
  EXPECT_EQ(model.values(model.table("words")).row(6)[0], 6);
  EXPECT_EQ(model.names(model.table("words")).name(6), "word 6");
}

TEST_F(Damaged, A_missing_shard_is_named_in_the_error) {
  fs::remove(folder.path("model/words.1.safetensors"));
  EXPECT_EQ(read_error(), folder.path("model/words.1.safetensors") +
                              " is missing; if another machine wrote it, copy it here");
}

TEST_F(Damaged, A_changed_truncated_or_swapped_shard_is_detected) {
  const std::string wanted =
      folder.path(shard) + " is damaged: its checksum differs from the manifest";
  const std::string good = folder.read(shard);
  std::string bad = good;
  bad.back() ^= 1;
  folder.write(shard, bad);
  EXPECT_EQ(read_error(), wanted);
  folder.write(shard, good.substr(0, good.size() - 4));
  EXPECT_NE(read_error().find("is damaged: it has "), std::string::npos) << read_error();
  folder.write(shard, folder.read("model/words.1.safetensors"));
  EXPECT_NE(read_error().find("is damaged: "), std::string::npos) << read_error();
  folder.write(shard, good);
  EXPECT_EQ(read_error(), "no error");
}

TEST_F(Damaged, Duplicate_and_out_of_range_rows_are_rejected) {
  replace_shard({0, 2, 4, 6});
  EXPECT_EQ(read_error(), "no error");
  replace_shard({0, 2, 4, 4});
  EXPECT_EQ(read_error(), folder.path(shard) + " has the row 4, which occurs twice");
  replace_shard({0, 2, 4, 5});  // 5 is in the other shard
  EXPECT_EQ(read_error(),
            folder.path("model/words.1.safetensors") + " has the row 5, which occurs twice");
  replace_shard({0, 2, 4, 7});
  EXPECT_EQ(read_error(), folder.path(shard) + " has the row 7, which is out of range");
}

TEST_F(Damaged, A_shard_whose_shape_differs_from_the_manifest_is_rejected) {
  replace_shard({0, 2, 4, 6}, 2);
  EXPECT_EQ(read_error(),
            folder.path(shard) + " does not match the manifest: `values` has a different shape");
  replace_shard({0, 2, 4});
  EXPECT_EQ(read_error(),
            folder.path(shard) + " does not match the manifest: `keys` has a different shape");
}

TEST_F(Damaged, A_changed_invalid_or_missing_names_file_is_detected) {
  const std::string names = "model/names.words.txt";
  folder.write(names, "other\n");
  EXPECT_EQ(read_error(),
            folder.path(names) + " is damaged: it has 6 bytes, but the manifest says 49");
  const auto error_with_names = [&](const std::string& text) {
    Manifest m = parse_manifest(folder.read("model/manifest.json"), "m");
    m.tables[0].names.bytes = text.size();
    m.tables[0].names.crc32 = crc32(std::as_bytes(std::span(text)));
    folder.write("model/manifest.json", to_json(m));
    folder.write(names, text);
    return read_error();
  };
  EXPECT_EQ(error_with_names("a\nb\n"),
            folder.path(names) + " has 2 names for the 7 rows of table `words`");
  EXPECT_EQ(error_with_names("a\nb\na\n"), folder.path(names) + ":3: this name occurs twice");
  EXPECT_EQ(error_with_names("a\nb\nc\nd\ne\nf\ng"), "no error");
  fs::remove(folder.path(names));
  EXPECT_EQ(read_error(),
            folder.path(names) + " is missing; if another machine wrote it, copy it here");
}

}  // namespace
}  // namespace hemiola
