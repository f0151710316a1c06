// A convolution with relu and pooling. It handles one image after the other, so that the data
// between two matrix products stay in a core's cache.
#pragma once

#include "models/dense/layer.h"

namespace hemiola {

class DenseConv : public DenseLayerOp {
 public:
  DenseConv(const DenseLayer& layer, const DenseKernels& kernels);

  void forward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
               size_t n) override;
  void backward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                float* d_out, float* d_in, size_t n, float scale) override;
  float* gradient() override { return gradient_.data(); }

 private:
  // Packs the filters, rotated by 180 degrees, for computing the gradient of the input. To pack a
  // matrix is to copy it into the order in which a matrix product reads it (kernels.h).
  void pack_rotated(const RowPlaces& weights);

  DenseLayer layer_;
  const DenseKernels& kernels_;
  size_t inputs_, outputs_, pixels_;
  // Offsets within an image: of each pixel's patch, and of the values in a patch. Both for the
  // input, and for the gradient of the filters' outputs.
  std::vector<uint32_t> at_in_, patch_in_, at_sums_, patch_sums_;
  Arena<float> sums_;              // the filters' outputs, for one image
  DensePlanes d_sums_;             // their gradient, surrounded by zeros
  std::vector<float*> d_sums_at_;  // where each pixel of d_sums_ is
  std::vector<uint8_t> which_;     // for the batch: which of four pixels was the largest
  Arena<float> packed_, rotated_, packed_sums_, gradient_;
};

}  // namespace hemiola
