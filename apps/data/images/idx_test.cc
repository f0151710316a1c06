#include "data/images/idx.h"

#include <gtest/gtest.h>

#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

std::string big_endian(uint32_t n) {
  return {static_cast<char>(n >> 24), static_cast<char>(n >> 16), static_cast<char>(n >> 8),
          static_cast<char>(n)};
}

// Two images of 2 x 3 pixels, and their labels.
std::string images_file() {
  return big_endian(0x803) + big_endian(2) + big_endian(2) + big_endian(3) + "abcdefghijkl";
}
std::string labels_file(std::string labels = "\x04\x01") {
  return big_endian(0x801) + big_endian(static_cast<uint32_t>(labels.size())) + labels;
}

class IdxTest : public testing::Test {
 protected:
  std::string error(const std::string& images, const std::string& labels) {
    const std::string image_path = folder_.write("images", images);
    const std::string label_path = folder_.write("labels", labels);
    std::string text = test::error_of([&] { read_idx(image_path, label_path); });
    for (size_t at; (at = text.find(folder_.path(""))) != std::string::npos;) {
      text.erase(at, folder_.path("").size());
    }
    return text;
  }
  const test::TempFolder folder_;
};

TEST_F(IdxTest, Images_are_read_with_their_labels_plain_and_compressed) {
  for (const bool compressed : {false, true}) {
    const auto stored = [&](const std::string& bytes) {
      return compressed ? test::gzip(bytes) : bytes;
    };
    const Images set = read_idx(folder_.write("i", stored(images_file())),
                                folder_.write("l", stored(labels_file())));
    EXPECT_EQ(set.height, 2u);
    EXPECT_EQ(set.width, 3u);
    EXPECT_EQ(set.channels, 1u);
    EXPECT_EQ(set.classes, 5u);
    EXPECT_EQ(set.labels, (std::vector<uint8_t>{4, 1}));
    EXPECT_EQ(std::string(set.pixels.begin(), set.pixels.end()), "abcdefghijkl");
  }
}

TEST_F(IdxTest, Written_images_are_read_back_unchanged) {
  Images set;
  set.height = 2, set.width = 2, set.channels = 1, set.classes = 3;
  set.pixels = {0, 255, 3, 4, 5, 6, 7, 8};
  set.labels = {2, 0};
  write_idx(set, folder_.path("i"), folder_.path("l"));
  const Images again = read_idx(folder_.path("i"), folder_.path("l"));
  EXPECT_EQ(again.pixels, set.pixels);
  EXPECT_EQ(again.labels, set.labels);
  EXPECT_EQ(again.classes, 3u);
}

TEST_F(IdxTest, A_file_with_the_wrong_magic_number_is_rejected) {
  EXPECT_EQ(
      error(labels_file(), labels_file()),
      "images is not an IDX file of images: its magic number is 00000801 instead of 00000803, "
      "so it contains labels");
  EXPECT_EQ(
      error(images_file(), images_file()),
      "labels is not an IDX file of labels: its magic number is 00000803 instead of 00000801, "
      "so it contains images");
  EXPECT_EQ(
      error("hello, world", labels_file()),
      "images is not an IDX file of images: its magic number is 68656c6c instead of 00000803");
}

TEST_F(IdxTest, A_truncated_file_is_reported_with_where_it_ends) {
  const std::string images = images_file();
  EXPECT_EQ(error(images.substr(0, images.size() - 1), labels_file()),
            "images ends after 1 of 2 images");
  EXPECT_EQ(error(images.substr(0, 9), labels_file()),
            "images is too short to be an IDX file of images");
  EXPECT_EQ(error("", labels_file()), "images is too short to be an IDX file of images");
  EXPECT_EQ(error(images, labels_file().substr(0, 9)), "labels ends after 1 of 2 labels");
  const std::string compressed = test::gzip(images);
  EXPECT_EQ(error(compressed.substr(0, compressed.size() - 9), labels_file()),
            "images ends in the middle of the compressed data");
}

TEST_F(IdxTest, A_header_with_wrong_sizes_is_rejected_without_allocating_that_much) {
  EXPECT_EQ(error(images_file() + "x", labels_file()),
            "images has extra data after the 2 images that its header declares");
  EXPECT_EQ(error(images_file(), labels_file("\x01")),
            "labels has 1 labels, but images has 2 images");
  const std::string huge =
      big_endian(0x803) + big_endian(2) + big_endian(0xFFFFFFFF) + big_endian(0xFFFFFFFF);
  EXPECT_EQ(error(huge, labels_file()),
            "images has an invalid header: 2 images of 4294967295 x 4294967295 pixels");
  const std::string many =
      big_endian(0x803) + big_endian(0xFFFFFFFF) + big_endian(28) + big_endian(28);
  const std::string all = big_endian(0x801) + big_endian(0xFFFFFFFF) + "\x01";
  EXPECT_EQ(error(many, all), "labels ends after 1 of 4294967295 labels");
  EXPECT_EQ(
      error(big_endian(0x803) + big_endian(0) + big_endian(28) + big_endian(28), labels_file("")),
      "images has an invalid header: 0 images of 28 x 28 pixels");
}

}  // namespace
}  // namespace hemiola
