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

// Normalises bytes to mean 0 and deviation 1, separately for each channel of a data set.
struct DenseScale {
  std::vector<float> mean, deviation;  // by channel; deviations are never 0

  static DenseScale of(std::span<const uint8_t> pixels, uint32_t channels);
};

// The random augmentation of training images.
struct DenseAugmentation {
  uint32_t shift = 0;  // an image moves up to this many pixels in each direction
  bool flip = false;   // mirrors half of the images
};

class DenseBatches final : public DenseExamples {
 public:
  // The images must outlive this.
  DenseBatches(const DenseImages& images, const DenseImageShape& shape, const DenseScale& scale,
               const DenseAugmentation& change = {});

 private:
  // The shift and flip that the augmentation has drawn for one image.
  struct Moved {
    int32_t right = 0, down = 0;
    bool flip = false;
  };
  Moved moved_by(uint64_t seed) const;
  // Writes an image to position i of the batch `to`. `seed` determines its augmentation; without
  // one it is only normalised.
  void put(size_t image, std::optional<uint64_t> seed, size_t i,
           const DensePlanes& to) const override;

  DenseImages images_;
  DenseImageShape shape_;
  DenseAugmentation change_;
  std::vector<float> mean_, scale_;  // for one row of pixels; a scale is 1 / deviation
  const DenseKernels& kernels_;
};

}  // namespace hemiola
