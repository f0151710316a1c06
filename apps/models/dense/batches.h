// Makes batches of images for a neural network: normalised, and optionally augmented by random
// shifts and flips.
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

// The statistics with which pixels are normalised.
struct DenseScale {
  std::vector<float> mean, deviation;  // by channel; deviations are never 0

  static DenseScale of(std::span<const uint8_t> pixels, uint32_t channels);
};

struct DenseAugmentation {
  uint32_t shift = 0;  // an image moves up to this many pixels in each direction
  bool flip = false;   // mirrors a random half of the images from left to right
};

class DenseBatches final : public DenseExamples {
 public:
  // The images must outlive this object.
  DenseBatches(const DenseImages& images, const DenseImageShape& shape, const DenseScale& scale,
               const DenseAugmentation& augmentation = {});

 private:
  struct Transform {
    int32_t right = 0, down = 0;
    bool flip = false;
  };
  Transform draw_transform(uint64_t seed) const;
  void put(size_t image, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  DenseImages images_;
  DenseImageShape shape_;
  DenseAugmentation augmentation_;
  // The mean and 1 / deviation for each value in one row of an image.
  std::vector<float> mean_, scale_;
  const DenseKernels& kernels_;
};

}  // namespace hemiola
