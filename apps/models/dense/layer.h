// The forward and backward pass of one layer of the neural network.
//
// Thread safety: belongs to one worker.
#pragma once

#include <memory>
#include <vector>

#include "hemiola/unstable/core/memory/arena.h"
#include "models/dense/kernels.h"
#include "models/dense/shape.h"

namespace hemiola {

// A batch of images, each surrounded by `padding` pixels of zeros. A flat vector is an image of one
// pixel, with a channel for each value.
class DensePlanes {
 public:
  DensePlanes() = default;
  DensePlanes(const DenseImageShape& shape, uint32_t padding, size_t batch)
      : shape_(shape),
        padding_(padding),
        batch_(batch),
        image_((shape.height + 2 * padding) * pitch()),
        values_(image_ * batch) {}

  const DenseImageShape& shape() const { return shape_; }
  uint32_t padding() const { return padding_; }
  // Floats from one row of pixels to the next.
  size_t pitch() const { return (shape_.width + 2 * padding_) * size_t{shape_.channels}; }
  // Floats from one image to the next.
  size_t image() const { return image_; }
  size_t capacity() const { return batch_; }
  // begin() is the start of image i, including its zero padding. row() is the first real pixel in
  // its row y.
  float* begin(size_t i) const { return values_.data() + i * image_; }
  float* row(size_t i, size_t y) const {
    return begin(i) + (y + padding_) * pitch() + size_t{padding_} * shape_.channels;
  }

 private:
  DenseImageShape shape_;
  uint32_t padding_ = 0;
  size_t batch_ = 0;
  size_t image_ = 0;
  Arena<float> values_;
};

// A layer includes its ReLU and pooling. `n` is the number of examples in the batch.
class DenseLayerOp {
 public:
  virtual ~DenseLayerOp() = default;

  // REQUIRES: `in` has the padding that padding_of() returns for this layer.
  virtual void forward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                       size_t n) = 0;

  // After forward() with the same arguments. d_out is the gradient of `out`, without surrounding
  // zeros, and may be overwritten. Unless d_in is null, it receives the gradient of `in`. After the
  // call, gradient() returns the gradient of the weights, times `scale`.
  virtual void backward(const RowPlaces& weights, const DensePlanes& in, const DensePlanes& out,
                        float* d_out, float* d_in, size_t n, float scale) = 0;

  // Has a row for each row of weights, with a float for each output.
  virtual float* gradient() = 0;

  // Like backward(), but adds the gradient times `scale` directly to the weights. Returns false and
  // does nothing if the layer does not support this.
  virtual bool backward_in_place(const RowPlaces&, const DensePlanes&, const DensePlanes&, float*,
                                 float*, size_t, float) {
    return false;
  }
};

// `batch` is the largest number of examples.
std::unique_ptr<DenseLayerOp> make_dense_layer_op(const DenseLayer& layer,
                                                  const DenseKernels& kernels, size_t batch);

inline uint32_t padding_of(const DenseLayer& layer) {
  return layer.kind == DenseLayer::Kind::conv ? DenseLayer::kPadding : 0;
}

}  // namespace hemiola
