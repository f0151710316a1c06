#include "cli/export.h"

#include <gtest/gtest.h>

#include <cstring>
#include <sstream>

#include "data/files/npy.h"
#include "hemiola/io/files_for_test.h"
#include "hemiola/storage/model_for_test.h"

namespace hemiola {
namespace {

std::string bytes_of(const std::vector<float>& values) {
  return {reinterpret_cast<const char*>(values.data()), values.size() * 4};
}

class Export : public testing::Test {
 protected:
  void SetUp() override {
    Manifest manifest;
    manifest.job = "job";
    manifest.model = "word2vec";
    save_model(folder.path("run/model"), manifest,
               {{"input", {{1, -0.5f}, {0.1f, 1e-20f}, {3, 4}}, {"one", "new york", "a\"b,c"}, 1},
                {"output", {{7}, {8}}, {}}},
               2);
  }

  std::string exported(const std::string& format, const std::string& table = "",
                       const std::string& out = "") {
    std::ostringstream printed;
    export_model({folder.path("run"), format, table, out.empty() ? out : folder.path(out)},
                 printed);
    return printed.str();
  }

  const test::TempFolder folder;
};

TEST_F(Export, Npy_writes_a_file_per_table_and_a_file_of_row_names) {
  EXPECT_EQ(exported("npy"), folder.path("run/export/input.npy") + ": 3 x 2 floats, 152 B\n" +
                                 folder.path("run/export/input.names.txt") +
                                 ": 3 names, one per line, 19 B\n" +
                                 folder.path("run/export/output.npy") + ": 2 x 1 floats, 136 B\n");
  EXPECT_EQ(folder.read("run/export/input.npy"),
            npy_header(3, 2) + bytes_of({1, -0.5f, 0.1f, 1e-20f, 3, 4}));
  EXPECT_EQ(folder.read("run/export/input.names.txt"), "one\nnew york\na\"b,c\n");
  EXPECT_EQ(folder.read("run/export/output.npy"), npy_header(2, 1) + bytes_of({7, 8}));
}

TEST_F(Export, A_sparse_table_has_its_signed_ids_beside_its_rows_in_every_format) {
  const TestTable items = example_sparse_table(50);
  save_model(folder.path("run/model"), example_manifest(), {items}, 3);
  for (const char* format : {"npy", "csv", "word2vec", "safetensors"}) {
    exported(format, "", "out/");
    exported(format, "", "out/");  // replaces its own files
  }
  const std::string ids = folder.read("out/items.ids.npy").substr(npy_header_of_ids(50).size());
  ASSERT_EQ(ids.size(), 50 * sizeof(int64_t));
  std::string rows, csv = "id,v0,v1\n", words = "50 2\n";
  for (size_t at = 0; at < ids.size(); at += sizeof(int64_t)) {
    int64_t id = 0;
    std::memcpy(&id, &ids[at], sizeof id);
    const auto k = std::ranges::find(items.ids, static_cast<uint64_t>(id)) - items.ids.begin();
    rows += bytes_of(items.rows.at(k));
    csv += std::to_string(id) + "," + std::to_string(k) + ",0.5\n";
    words += std::to_string(id) + " " + std::to_string(k) + " 0.5\n";
  }
  EXPECT_EQ(folder.read("out/items.npy"), npy_header(50, 2) + rows);
  EXPECT_EQ(folder.read("out/items.csv"), csv);
  EXPECT_EQ(folder.read("out/items.txt"), words);
  EXPECT_TRUE(folder.read("out/items.safetensors").ends_with(ids + rows));
}

TEST_F(Export, A_damaged_sparse_table_leaves_no_file) {
  save_model(folder.path("run/model"), example_manifest(), {example_sparse_table(50)}, 3);
  const ModelReader model(folder.path("run"));
  std::filesystem::resize_file(model.folder() + "/" + model.table("items").shards[2].file.name, 99);
  for (const char* format : {"npy", "csv", "word2vec", "safetensors"})
    EXPECT_THROW(exported(format), Error);
  EXPECT_TRUE(std::filesystem::is_empty(folder.path("run/export")));
}

TEST_F(Export, Csv_quotes_names_where_needed_and_writes_floats_exactly) {
  exported("csv");
  EXPECT_EQ(folder.read("run/export/input.csv"),
            "name,v0,v1\none,1,-0.5\nnew york,0.1,1e-20\n\"a\"\"b,c\",3,4\n");
  EXPECT_EQ(folder.read("run/export/output.csv"), "row,v0\n0,7\n1,8\n");
}

TEST_F(Export, A_dense_network_is_exported_with_the_mean_and_deviation_of_its_inputs) {
  Manifest manifest;
  manifest.model = "dense";
  save_model(folder.path("run/model"), manifest,
             {{"output", {{1, 0}, {0, 1}, {0, 0}}, {"age", "a,b", "#2"}}}, 1,
             "2 2\nno\nyes\n41.5 12\n0.25 0.5\nform");
  EXPECT_TRUE(exported("npy").starts_with(folder.path("run/export/inputs.csv") +
                                          ": mean and deviation of 2 inputs, "));
  EXPECT_EQ(folder.read("run/export/inputs.csv"),
            "input,mean,deviation\nage,41.5,12\n\"a,b\",0.25,0.5\n");
}

TEST_F(Export, The_bias_of_a_linear_model_includes_the_mean_of_the_labels) {
  Manifest manifest;
  manifest.model = "linear";
  manifest.facts["mean"] = 100;
  save_model(folder.path("run/model"), manifest, {{"weights", {{2}, {0.5f}}, {"age", "bias"}}}, 1);
  exported("csv");
  EXPECT_EQ(folder.read("run/export/weights.csv"), "name,v0\nage,2\nbias,100.5\n");
  exported("safetensors");
  EXPECT_TRUE(folder.read("run/export/weights.safetensors").ends_with(bytes_of({2, 100.5f})));
}

TEST_F(Export, The_sampler_state_of_lda_is_exported_only_if_its_table_is_named) {
  Manifest manifest;
  manifest.model = "lda";
  save_model(folder.path("run/model"), manifest,
             {{"words", {{1}}, {}}, {"priors", {{2}}, {}}, {"tokens", {{3}}, {}}}, 1);
  exported("csv");
  EXPECT_TRUE(folder.has("run/export/words.csv") && folder.has("run/export/priors.csv"));
  EXPECT_FALSE(folder.has("run/export/tokens.csv"));
  exported("csv", "tokens");
  EXPECT_TRUE(folder.has("run/export/tokens.csv"));
}

TEST_F(Export, Word2vec_formats_default_to_the_first_table_and_replace_spaces_in_names) {
  EXPECT_EQ(exported("word2vec"), folder.path("run/export/input.txt") +
                                      ": 3 x 2 floats, 44 B\n1 name has _ instead of blanks\n");
  EXPECT_EQ(folder.read("run/export/input.txt"),
            "3 2\none 1 -0.5\nnew_york 0.1 1e-20\na\"b,c 3 4\n");
  exported("word2vec-binary");
  EXPECT_EQ(folder.read("run/export/input.bin"), "3 2\none " + bytes_of({1, -0.5f}) +
                                                     "\nnew_york " + bytes_of({0.1f, 1e-20f}) +
                                                     "\na\"b,c " + bytes_of({3, 4}) + "\n");
  EXPECT_FALSE(folder.has("run/export/output.txt"));
  exported("word2vec", "output");
  EXPECT_EQ(folder.read("run/export/output.txt"), "2 1\n0 7\n1 8\n");
}

TEST_F(Export, Safetensors_has_all_tables_in_one_file_in_order_of_their_rows) {
  EXPECT_EQ(exported("safetensors"),
            folder.path("run/export/model.safetensors") + ": input 3 x 2, output 2 x 1, 288 B\n" +
                folder.path("run/export/input.names.txt") + ": 3 names, one per line, 19 B\n");
  const SafetensorsFile file(folder.path("run/export/model.safetensors"));
  ASSERT_EQ(file.tensors().size(), 2U);
  const auto data = file.data(file.tensor("input", DType::f32, 2));
  const std::string expected = bytes_of({1, -0.5f, 0.1f, 1e-20f, 3, 4});
  ASSERT_EQ(data.size(), expected.size());
  EXPECT_EQ(std::memcmp(data.data(), expected.data(), expected.size()), 0);
  exported("safetensors", "output");
  EXPECT_EQ(SafetensorsFile(folder.path("run/export/output.safetensors")).tensors().size(), 1U);
}

TEST_F(Export, The_out_option_names_either_a_file_or_a_folder) {
  exported("csv", "output", "here/there.csv");
  EXPECT_TRUE(folder.has("here/there.csv"));
  exported("csv", "output", "here");
  EXPECT_TRUE(folder.has("here/output.csv"));
  exported("csv", "", "both");
  EXPECT_TRUE(folder.has("both/input.csv") && folder.has("both/output.csv"));
  exported("npy", "input", "vectors.npy");
  EXPECT_TRUE(folder.has("vectors.npy") && folder.has("vectors.names.txt"));
  exported("safetensors", "", "all.safetensors");
  EXPECT_TRUE(folder.has("all.safetensors") && folder.has("input.names.txt"));
  exported("word2vec", "", "new/");
  EXPECT_TRUE(folder.has("new/input.txt"));
}

TEST_F(Export, An_unknown_format_or_table_or_an_unusable_path_is_reported) {
  EXPECT_EQ(test::error_of([&] { exported("xlsx"); }),
            "--to must be npy, csv, word2vec, word2vec-binary or safetensors, not `xlsx`");
  EXPECT_EQ(
      test::error_of([&] { exported("csv", "inputs"); }),
      "there is no table `inputs` in " + folder.path("run/model") + ": did you mean `input`?");
  folder.write("file", "");
  EXPECT_EQ(test::error_of([&] { exported("csv", "input", "file/x.csv"); }),
            "cannot make the folder " + folder.path("file") + ": Not a directory");
}

TEST_F(Export, A_file_of_names_is_neither_left_stale_nor_replaced_if_it_is_the_users) {
  for (const std::string format : {"npy", "safetensors"}) {
    exported(format, "", format + "/");
    exported(format, "", format + "/");
    folder.write(format + "/output.names.txt", "of another\nmodel\n");
    EXPECT_THROW(exported(format, "", format + "/"), Error);
    folder.write("input.names.txt", "mine");
    EXPECT_THROW(exported(format, "", "./"), Error);
    EXPECT_EQ(folder.read("input.names.txt"), "mine");
  }
}

}  // namespace
}  // namespace hemiola
