// A fully connected layer: out = in * weights + bias, optionally followed by ReLU.
#pragma once

#include "models/dense/layer.h"

namespace hemiola {

class DenseFull : public DenseLayerOp {
 public:
  DenseFull(const DenseLayer& layer, const DenseKernels& kernels, size_t batch);

  void forward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
               size_t n) override;
  void backward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                float* d_out, float* d_in, size_t n, float scale) override;
  float* gradient() override;
  // REQUIRES: the rows are evenly spaced in one array (weights.at is null).
  bool backward_in_place(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                         float* d_out, float* d_in, size_t n, float scale) override;

 private:
  // The backward pass. It writes `scale` times the gradient of the weights to `to`, whose rows are
  // `ld` floats apart, or adds it if `add` is set.
  void backward_to(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                   float* d_out, float* d_in, size_t n, float scale, float* to, size_t ld,
                   bool add);

  DenseLayer layer_;
  const DenseKernels& kernels_;
  size_t inputs_, outputs_;
  // Offsets for DenseCells, in floats.
  std::vector<uint32_t> value_offsets_;             // of each value in one example: 0, 1, 2, ...
  std::vector<uint32_t> in_offsets_, out_offsets_;  // of each example in `in` and `out`
  Arena<float> packed_;    // holds in turn the weights, their transpose and d_out
  Arena<float> gradient_;  // allocated when first needed
};

}  // namespace hemiola
