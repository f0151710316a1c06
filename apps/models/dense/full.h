// A fully connected layer (out = in * weights + bias, optionally followed by ReLU) of the built-in
// neural network, which is called "dense". layer.h describes the methods. They work on a batch of
// `n` examples, whose activations are in the buffers `in` and `out`; `d_out` and `d_in` are the
// gradients of `out` and `in`. `weights` has the addresses of the rows of parameters: one row for
// each input, and then the biases.
#pragma once

#include "models/dense/layer.h"

namespace hemiola {

class DenseFull : public DenseLayerOp {
 public:
  // `layer` has the layer's sizes, `kernels` are the matrix routines for this CPU, and `batch` is
  // the largest number of examples in a batch.
  DenseFull(const DenseLayer& layer, const DenseKernels& kernels, size_t batch);

  void forward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
               size_t n) override;
  void backward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                float* d_out, float* d_in, size_t n, float scale) override;
  // The gradient of the weights that backward() has computed, multiplied by its `scale`.
  float* gradient() override;
  // Like backward(), but adds `scale` times the gradient directly to the weights. Always returns
  // true, which says that the layer supports this. REQUIRES: weights.at, the optional list of
  // pointers to the rows, is null, which means that the rows are evenly spaced in one array.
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
  // The matrix routines find an element of their left operand by adding the offset of its row and
  // that of its column. The offsets are counted in floats.
  std::vector<uint32_t> value_offsets_;             // of each value in one example: 0, 1, 2, ...
  std::vector<uint32_t> in_offsets_, out_offsets_;  // of each example in `in` and `out`
  // Scratch space for the right operand of a product, in the layout that the matrix routines need.
  // An Arena is an aligned array.
  Arena<float> packed_;    // holds in turn the weights, their transpose and d_out
  Arena<float> gradient_;  // allocated when first needed
};

}  // namespace hemiola
