#include "data/generated/fashion_mnist.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "hemiola/io/files_for_test.h"

namespace hemiola {
namespace {

TEST(FashionMnist, Missing_files_are_reported_with_the_package_to_install) {
  EXPECT_EQ(test::error_of([] { require_fashion_mnist("/no/such/images"); }),
            "Fashion-MNIST is not on this machine (/no/such/images is missing); install it with "
            "`apt-get install dataset-fashion-mnist`");
}

TEST(FashionMnist, The_data_have_the_published_sizes_and_can_be_written_uncompressed) {
  if (!std::filesystem::exists(fashion_mnist_train())) {
    GTEST_SKIP() << "dataset-fashion-mnist is not installed";
  }
  const FashionMnist data = read_fashion_mnist();
  EXPECT_EQ(data.train.size(), 60'000u);
  EXPECT_EQ(data.test.size(), 10'000u);
  EXPECT_EQ(data.train.classes, 10u);
  EXPECT_EQ(data.train.labels[0], 9);
  const test::TempFolder temp;
  const std::string folder = temp.path("new/fashion");
  write_fashion_mnist(folder, data);
  const Images again = read_images(folder + "/t10k-images-idx3-ubyte", "");
  EXPECT_EQ(again.pixels, data.test.pixels);
  EXPECT_EQ(again.labels, data.test.labels);
}

}  // namespace
}  // namespace hemiola
