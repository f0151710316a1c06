// A convolutional layer with ReLU and 2x2 max pooling. It handles one image after the other, so
// that intermediate results stay in a core's cache.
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
  // Packs the filters, rotated by 180 degrees, for computing the gradient of the input.
  void pack_rotated(const RowPlaces& weights);

  DenseLayer layer_;
  const DenseKernels& kernels_;
  // The values that a filter reads, the number of filters, and the pixels of an input image.
  size_t inputs_, outputs_, pixels_;
  // The offsets of the patches in an input image and of the values in a patch, and the same for
  // d_sums_.
  std::vector<uint32_t> at_in_, patch_in_, at_sums_, patch_sums_;
  // The filters' outputs for one image, before the bias, ReLU and pooling.
  Arena<float> sums_;
  DensePlanes d_sums_;             // the gradient of sums_, padded with zeros
  std::vector<float*> d_sums_at_;  // where each pixel of d_sums_ is
  std::vector<uint8_t> which_;     // for the batch: which pixel of each 2x2 square was largest
  // The packed forms of the filters, the rotated filters and d_sums_; the gradient of the filters.
  Arena<float> packed_, rotated_, packed_sums_, gradient_;
};

}  // namespace hemiola
