// Makes batches of images for a neural network: normalised, and optionally augmented by random
// shifts and flips. The prefix Dense refers to Hemiola's built-in neural network model, whose name
// is "dense".
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "models/dense/examples.h"

namespace hemiola {

// Labelled images. Pixels are stored in the order image, row, column, channel (NHWC).
struct DenseImages {
  std::span<const uint8_t> pixels;
  std::span<const uint8_t> labels;

  size_t size() const { return labels.size(); }
};

// The statistics with which pixels are normalised to mean 0 and standard deviation 1, separately
// for each channel. of() computes them from the pixels of a data set.
struct DenseScale {
  std::vector<float> mean, deviation;  // by channel; deviations are never 0

  static DenseScale of(std::span<const uint8_t> pixels, uint32_t channels);
};

// The random augmentation of training images.
struct DenseAugmentation {
  uint32_t shift = 0;  // an image moves up to this many pixels in each direction
  bool flip = false;   // mirrors a random half of the images from left to right
};

// The base class has the public methods, which choose the examples of a batch and call put() for
// each.
class DenseBatches final : public DenseExamples {
 public:
  // The images must outlive this object. `shape` has their height, width and number of channels.
  // By default, images are not augmented.
  DenseBatches(const DenseImages& images, const DenseImageShape& shape, const DenseScale& scale,
               const DenseAugmentation& augmentation = {});

 private:
  // The shift and flip that the augmentation has drawn for one image.
  struct Transform {
    int32_t right = 0, down = 0;
    bool flip = false;
  };
  // Draws the shift and the flip from `seed`.
  Transform draw_transform(uint64_t seed) const;
  // Writes image number `image` as the i-th example of a batch into `to`, the network's input.
  // `seed` determines its augmentation; without one it is only normalised.
  void put(size_t image, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  DenseImages images_;
  DenseImageShape shape_;
  DenseAugmentation augmentation_;
  // The mean and 1 / deviation for each value in one row of an image.
  std::vector<float> mean_, scale_;
  const DenseKernels& kernels_;  // the vectorised inner loops
};

}  // namespace hemiola
