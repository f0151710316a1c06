// A convolutional layer with ReLU and 2x2 max pooling, for Hemiola's built-in neural network. Users
// select that network by the model name `dense`, hence the prefix of the names here. The layer
// handles one image after the other, so that intermediate results stay in a core's cache.
#pragma once

#include "models/dense/layer.h"

namespace hemiola {

class DenseConv : public DenseLayerOp {
 public:
  // `layer` describes the layer's shape, and `kernels` are the arithmetic routines to use.
  DenseConv(const DenseLayer& layer, const DenseKernels& kernels);

  // `in` and `out` each hold a batch of `n` images. `weights` has the addresses of the rows of the
  // weight matrix, which has a column for each filter and the biases in its last row.
  void forward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
               size_t n) override;
  // Call this after forward() with the same arguments. `d_out` is the gradient of `out`. `d_in`
  // receives the gradient of `in`, unless it is null. gradient() then returns the gradient of the
  // weights, times `scale`.
  void backward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                float* d_out, float* d_in, size_t n, float scale) override;
  float* gradient() override { return gradient_.data(); }

 private:
  // Packs the filters, rotated by 180 degrees, for computing the gradient of the input. To pack a
  // matrix is to copy it into the order in which a matrix product reads it (kernels.h).
  void pack_rotated(const RowPlaces& weights);

  DenseLayer layer_;
  const DenseKernels& kernels_;
  // A filter reads `inputs_` values, there are `outputs_` filters, and an input image has `pixels_`
  // pixels.
  size_t inputs_, outputs_, pixels_;
  // A pixel's *patch* is the window that a filter covers there. at_in_ has the offset of each patch
  // within an input image, and patch_in_ the offsets of the values within a patch. at_sums_ and
  // patch_sums_ are the corresponding offsets in d_sums_, which is convolved to get the gradient of
  // the input.
  std::vector<uint32_t> at_in_, patch_in_, at_sums_, patch_sums_;
  // The filters' outputs for one image, before the bias, ReLU and pooling.
  Arena<float> sums_;              // an Arena is an array of fixed size
  DensePlanes d_sums_;             // the gradient of sums_, padded with zeros
  std::vector<float*> d_sums_at_;  // where each pixel of d_sums_ is
  std::vector<uint8_t> which_;     // for the batch: which pixel of each 2x2 square was largest
  // The packed forms of the filters, the rotated filters and d_sums_; the gradient of the filters.
  Arena<float> packed_, rotated_, packed_sums_, gradient_;
};

}  // namespace hemiola
