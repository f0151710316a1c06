#include "hemiola/storage/model_reader.h"

#include <gtest/gtest.h>

#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

TEST(ModelReading, A_model_that_is_not_there_is_reported) {
  const test::TempFolder folder;
  EXPECT_EQ(refusal_of([&] { ModelReader(folder.path("none")); }),
            "there is no folder " + folder.path("none"));
  fs::create_directories(folder.path("run/model"));
  EXPECT_EQ(refusal_of([&] { ModelReader(folder.path("run/")); }),
            "there is no saved model in " + folder.path("run") +
                ": neither model/manifest.json nor manifest.json is there (a run saves its model "
                "when it ends, unless train.save is false)");
}

TEST(ModelReading, A_table_that_is_not_there_is_reported_with_those_that_are) {
  const test::TempFolder folder;
  save_model(folder.path("model"), example_manifest(), example_model());
  const ModelReader model(folder.path(""));
  const std::string begin = "there is no table `";
  EXPECT_EQ(refusal_of([&] { model.table("word"); }),
            begin + "word` in " + folder.path("model") + ": did you mean `words`?");
  EXPECT_EQ(refusal_of([&] { model.table("entities"); }),
            begin + "entities` in " + folder.path("model") + "; its tables are `words`, `plain`");
}

class Damaged : public testing::Test {
 protected:
  void SetUp() override {
    save_model(folder.path("model"), example_manifest(), example_model(), 2);
  }

  std::string said() {
    return refusal_of([&] {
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

// A version without kinds of rows and without a checksum of the manifest.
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

TEST_F(Damaged, A_shard_that_is_missing_is_named) {
  fs::remove(folder.path("model/words.1.safetensors"));
  EXPECT_EQ(said(), folder.path("model/words.1.safetensors") +
                        " is missing; if another machine wrote it, copy it here");
}

TEST_F(Damaged, A_byte_that_changed_or_is_lost_is_noticed) {
  const std::string wanted =
      folder.path(shard) + " is damaged: its checksum differs from the manifest";
  const std::string good = folder.read(shard);
  std::string bad = good;
  bad.back() ^= 1;
  folder.write(shard, bad);
  EXPECT_EQ(said(), wanted);
  folder.write(shard, good.substr(0, good.size() - 4));
  EXPECT_NE(said().find("is damaged: it has "), std::string::npos) << said();
  folder.write(shard, folder.read("model/words.1.safetensors"));
  EXPECT_NE(said().find("is damaged: "), std::string::npos) << said();
  folder.write(shard, good);
  EXPECT_EQ(said(), "no error");
}

TEST_F(Damaged, Rows_that_come_twice_or_cannot_be_are_refused) {
  replace_shard({0, 2, 4, 6});
  EXPECT_EQ(said(), "no error");
  replace_shard({0, 2, 4, 4});
  EXPECT_EQ(said(), folder.path(shard) + " has the row 4, which occurs twice");
  replace_shard({0, 2, 4, 5});  // 5 is in the other shard
  EXPECT_EQ(said(),
            folder.path("model/words.1.safetensors") + " has the row 5, which occurs twice");
  replace_shard({0, 2, 4, 7});
  EXPECT_EQ(said(), folder.path(shard) + " has the row 7, which is out of range");
}

TEST_F(Damaged, A_shard_of_another_shape_does_not_fit) {
  replace_shard({0, 2, 4, 6}, 2);
  EXPECT_EQ(said(), folder.path(shard) + " does not fit the manifest: `values` has another shape");
  replace_shard({0, 2, 4});
  EXPECT_EQ(said(), folder.path(shard) + " does not fit the manifest: `keys` has another shape");
}

TEST_F(Damaged, Names_that_changed_are_noticed) {
  const std::string names = "model/names.words.txt";
  folder.write(names, "other\n");
  EXPECT_EQ(said(), folder.path(names) + " is damaged: it has 6 bytes, but the manifest says 49");
  const auto accept = [&](const std::string& text) {
    Manifest m = parse_manifest(folder.read("model/manifest.json"), "m");
    m.tables[0].names.bytes = text.size();
    m.tables[0].names.crc32 = crc32(std::as_bytes(std::span(text)));
    folder.write("model/manifest.json", to_json(m));
    folder.write(names, text);
    return said();
  };
  EXPECT_EQ(accept("a\nb\n"), folder.path(names) + " has 2 names for the 7 rows of table `words`");
  EXPECT_EQ(accept("a\nb\na\n"), folder.path(names) + ":3: this name occurs twice");
  EXPECT_EQ(accept("a\nb\nc\nd\ne\nf\ng"), "no error");
  fs::remove(folder.path(names));
  EXPECT_EQ(said(), folder.path(names) + " is missing; if another machine wrote it, copy it here");
}

}  // namespace
}  // namespace hemiola
