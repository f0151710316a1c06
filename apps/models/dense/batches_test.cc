#include "models/dense/batches.h"

#include <gtest/gtest.h>

#include <set>

#include "hemiola/core/random.h"

namespace hemiola {
namespace {

constexpr DenseImageShape kShape{4, 5, 2};

struct RandomImages {
  std::vector<uint8_t> pixels, labels;

  explicit RandomImages(size_t n) {
    Random random(1);
    for (size_t i = 0; i < n; ++i) labels.push_back(static_cast<uint8_t>(i));
    for (size_t i = 0; i < n * kShape.values(); ++i) {
      pixels.push_back(static_cast<uint8_t>(random.below(256)));
    }
  }
  DenseImages images() const { return {pixels, labels}; }
};

const DenseScale kIdentityScale{{0, 0}, {1, 1}};

float at(const DensePlanes& planes, size_t i, size_t y, size_t x, size_t c) {
  return planes.row(i, y)[x * kShape.channels + c];
}
uint8_t source(const RandomImages& data, size_t image, size_t y, size_t x, size_t c) {
  return data.pixels[image * kShape.values() + (y * kShape.width + x) * kShape.channels + c];
}

TEST(DenseBatches, Each_channel_gets_mean_0_and_deviation_1) {
  const RandomImages data(50);
  const DenseBatches batches(data.images(), kShape, DenseScale::of(data.pixels, 2));
  const DensePlanes planes(kShape, 2, 50);
  std::vector<uint8_t> labels(50);
  batches.fill(0, labels, planes);
  EXPECT_EQ(labels, data.labels);
  for (size_t c = 0; c < 2; ++c) {
    double sum = 0, squares = 0;
    for (size_t i = 0; i < 50 * 20; ++i) {
      const double v = at(planes, i / 20, i / 5 % 4, i % 5, c);
      sum += v, squares += v * v;
    }
    EXPECT_NEAR(sum / 1000, 0, 1e-5);
    EXPECT_NEAR(squares / 1000, 1, 1e-5);
  }
  EXPECT_EQ(DenseScale::of(std::vector<uint8_t>(8, 9), 2).deviation, (std::vector<float>{1, 1}));
}

TEST(DenseBatches, Each_epoch_has_every_image_once_and_in_a_different_order) {
  const RandomImages data(101);
  const DenseBatches batches(data.images(), kShape, kIdentityScale);
  const DensePlanes planes(kShape, 0, 101);
  std::vector<std::vector<uint8_t>> orders;
  for (uint32_t epoch = 0; epoch < 3; ++epoch) {
    std::vector<uint8_t> labels(101);
    const auto all = std::span(labels);
    batches.fill_shuffled(7, epoch, 0, all.first(40), planes);
    batches.fill_shuffled(7, epoch, 40, all.subspan(40), planes);
    EXPECT_EQ(std::set<uint8_t>(labels.begin(), labels.end()).size(), 101u);
    for (size_t i = 40; i < 101; ++i) {
      ASSERT_EQ(at(planes, i - 40, 3, 2, 1), source(data, labels[i], 3, 2, 1));
    }
    orders.push_back(labels);
  }
  EXPECT_NE(orders[0], orders[1]);
  EXPECT_NE(orders[1], orders[2]);
}

// Whether image i of the batch equals the source image, mirrored if `flip` is set, shifted by
// (down, right) and padded with zeros.
bool is_shifted_copy(const RandomImages& data, size_t image, const DensePlanes& planes, size_t i,
                     int down, int right, bool flip) {
  for (int y = 0; y < 4; ++y) {
    for (int x = 0; x < 5; ++x) {
      const int sy = y - down, sx = x - right;
      const bool inside = sy >= 0 && sy < 4 && sx >= 0 && sx < 5;
      for (size_t c = 0; c < 2; ++c) {
        const float want = !inside ? 0
                                   : source(data, image, static_cast<size_t>(sy),
                                            static_cast<size_t>(flip ? 4 - sx : sx), c);
        if (at(planes, i, static_cast<size_t>(y), static_cast<size_t>(x), c) != want) return false;
      }
    }
  }
  return true;
}

TEST(DenseBatches, Images_get_varied_shifts_and_flips_and_are_padded_with_zeros) {
  const RandomImages data(200);
  const DenseBatches batches(data.images(), kShape, kIdentityScale, {2, true});
  const DensePlanes planes(kShape, 2, 200);
  std::vector<uint8_t> labels(200);
  batches.fill(0, labels, planes);  // the next fill must overwrite all of these values
  batches.fill_shuffled(1, 1, 0, labels, planes);
  std::set<int> variants;
  for (size_t i = 0; i < 200; ++i) {
    const size_t variants_before = variants.size();
    bool found = false;
    for (int variant = 0; variant < 50 && !found; ++variant) {
      found = is_shifted_copy(data, labels[i], planes, i, variant / 2 % 5 - 2, variant / 10 - 2,
                              variant % 2);
      if (found) variants.insert(variant);
    }
    ASSERT_TRUE(found) << "image " << i << " after " << variants_before << " variants";
    for (size_t p = 0; p < 2 * planes.pitch(); ++p) ASSERT_EQ(planes.begin(i)[p], 0);
  }
  EXPECT_GT(variants.size(), 45u);
}

TEST(DenseBatches, A_shift_larger_than_the_image_leaves_only_zeros) {
  const RandomImages data(60);
  const DenseBatches batches(data.images(), kShape, kIdentityScale, {1000, false});
  const DensePlanes planes(kShape, 0, 60);
  std::vector<uint8_t> labels(60);
  batches.fill_shuffled(1, 0, 0, labels, planes);
  float sum = 0;
  for (size_t i = 0; i < 60 * planes.image(); ++i) sum += planes.begin(0)[i];
  EXPECT_EQ(sum, 0);
}

}  // namespace
}  // namespace hemiola
