#include "data/files/source.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <zstd.h>

#include <memory>
#include <thread>

#include "hemiola/core/random.h"
#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

using test::error_of;

std::string read_in_steps(const std::string& path, size_t step = 1 << 16) {
  const auto source = open_source(path);
  std::string all, piece(step, '\0');
  while (const size_t n = source->read(piece.data(), step)) all.append(piece, 0, n);
  return all;
}

std::string long_text() {
  Random random(7);
  std::string text;
  while (text.size() < 3'000'000) text += std::to_string(random.below(1000)) + "\n";
  return text;
}

// Adds a checksum, as the program zstd does. Without one, damage can go unnoticed.
std::string zstd_with_checksum(const std::string& text) {
  const std::unique_ptr<ZSTD_CCtx, size_t (*)(ZSTD_CCtx*)> context(ZSTD_createCCtx(),
                                                                   ZSTD_freeCCtx);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
  std::string out(ZSTD_compressBound(text.size()), '\0');
  out.resize(ZSTD_compress2(context.get(), out.data(), out.size(), text.data(), text.size()));
  return out;
}

class CompressedSourceTest : public testing::TestWithParam<const char*> {
 protected:
  std::string compressed(const std::string& text) const {
    const std::string kind = GetParam();
    return kind == "gzip"   ? test::gzip(text)
           : kind == "zstd" ? test::zstd(text)
                            : test::bzip2(text);
  }
  test::TempFolder folder_;
};

TEST_P(CompressedSourceTest, A_compressed_file_is_decompressed_regardless_of_its_name) {
  const std::string text = long_text();
  const std::string path = folder_.write("ratings.txt", compressed(text));
  EXPECT_TRUE(read_in_steps(path) == text);
  EXPECT_TRUE(read_in_steps(path, 777) == text);
}

TEST_P(CompressedSourceTest, Concatenated_streams_are_read_as_one_file) {
  EXPECT_EQ(read_in_steps(folder_.write("two", compressed("one\n") + compressed("two\n"))),
            "one\ntwo\n");
  EXPECT_EQ(read_in_steps(folder_.write("none", compressed("") + compressed("two\n"))), "two\n");
}

TEST_P(CompressedSourceTest, A_compressed_empty_text_is_read_as_empty) {
  EXPECT_EQ(read_in_steps(folder_.write("empty", compressed(""))), "");
}

TEST_P(CompressedSourceTest, A_file_cut_off_anywhere_is_reported) {
  const std::string whole = compressed(long_text().substr(0, 20'000));
  const size_t step = whole.size() / 97;
  for (size_t size = 8; size < whole.size(); size += step) {
    const std::string path = folder_.write("cut.gz", whole.substr(0, size));
    EXPECT_EQ(error_of([&] { read_in_steps(path); }),
              path + " ends in the middle of the compressed data");
  }
  const std::string path = folder_.write("cut.gz", whole.substr(0, whole.size() - 1));
  EXPECT_EQ(error_of([&] { read_in_steps(path); }),
            path + " ends in the middle of the compressed data");
}

TEST_P(CompressedSourceTest, A_flipped_bit_is_reported) {
  const std::string text = long_text().substr(0, 200'000);
  std::string whole =
      std::string("zstd") == GetParam() ? zstd_with_checksum(text) : compressed(text);
  whole[whole.size() / 2] = static_cast<char>(whole[whole.size() / 2] ^ 0x10);
  const std::string path = folder_.write("bent", whole);
  const std::string error = error_of([&] { read_in_steps(path); });
  EXPECT_TRUE(error.starts_with(path + " is damaged: ") || error.find(" ends in") < 999) << error;
}

TEST_P(CompressedSourceTest, Garbage_after_the_compressed_data_is_reported) {
  const std::string path =
      folder_.write("tail", compressed("one\n") + "rubbish that is not packed");
  EXPECT_TRUE(error_of([&] { read_in_steps(path); }).starts_with(path + " is damaged: "));
}

INSTANTIATE_TEST_SUITE_P(All, CompressedSourceTest, testing::Values("gzip", "zstd", "bzip2"),
                         [](const auto& kind) { return std::string(kind.param); });

TEST(SourceTest, A_plain_file_is_read_as_it_is) {
  const test::TempFolder folder;
  const std::string text = long_text();
  EXPECT_TRUE(read_in_steps(folder.write("plain.gz", text)) == text);
  EXPECT_TRUE(read_in_steps(folder.write("plain", text), 5) == text);
  EXPECT_EQ(read_in_steps(folder.write("short", "1")), "1");
  EXPECT_EQ(read_in_steps(folder.write("empty", "")), "");
}

TEST(SourceTest, A_pipe_is_read_too) {
  const test::TempFolder folder;
  const std::string path = folder.path("pipe");
  ASSERT_EQ(mkfifo(path.c_str(), 0600), 0);
  const std::string text = long_text();
  std::thread writer([&] { std::ofstream(path, std::ios::binary) << test::gzip(text); });
  EXPECT_TRUE(read_in_steps(path) == text);
  writer.join();
}

TEST(SourceTest, A_missing_file_and_a_directory_are_reported) {
  const test::TempFolder folder;
  const std::string missing = folder.path("missing");
  EXPECT_EQ(error_of([&] { open_source(missing); }),
            "cannot open " + missing + ": No such file or directory");
  EXPECT_EQ(error_of([&] { open_source(folder.path("")); }),
            folder.path("") + " is a directory, not a file");
}

TEST(SourceTest, A_list_names_files_and_patterns) {
  const test::TempFolder folder;
  const std::string b = folder.write("b.txt", "b"), a = folder.write("a.txt", "a");
  folder.write("empty.txt", "");
  EXPECT_EQ(listed_files("x, " + folder.path("*.txt") + " ,,y"),
            (std::vector<std::string>{"x", a, b, "y"}));
  const std::string comma = folder.write("b,a.txt", "x");
  EXPECT_EQ(listed_files(comma), (std::vector<std::string>{comma}));
  std::filesystem::remove(comma);
  EXPECT_EQ(listed_files(folder.path("")), (std::vector<std::string>{a, b}));
  EXPECT_EQ(error_of([&] { listed_files(folder.path("*.gz")); }),
            "no file matches " + folder.path("*.gz"));
  EXPECT_EQ(error_of([&] { listed_files(" ,"); }), "` ,` names no file");
}

TEST(SourceTest, An_unsupported_compression_format_is_named_in_the_error) {
  const test::TempFolder folder;
  const std::string xz = folder.write("a.xz", std::string("\xFD"
                                                          "7zXZ\0\0",
                                                          7));
  EXPECT_EQ(error_of([&] { open_source(xz); }),
            xz + " is compressed with xz (unpack it with `xz -d`); only plain text, .gz, .zst and "
                 ".bz2 can be read directly");
}

}  // namespace
}  // namespace hemiola
