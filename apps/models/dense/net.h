// The forward and backward pass of a neural network for one batch, with the softmax cross-entropy
// loss. Nothing is allocated after the first forward and backward pass.
//
// Thread safety: belongs to one worker.
#pragma once

#include <memory>
#include <span>
#include <vector>

#include "models/dense/layer.h"

namespace hemiola {

// Hidden fully connected layers drop the fraction `share` of their outputs, and scale the others up
// to compensate. Which are dropped is a pure function of the seed and the example's position.
struct DenseDropout {
  float share = 0;
  uint64_t seed = 0;
  size_t first = 0;  // the position of the batch's first example in the epoch
};

class DenseNet {
 public:
  // `batch` is the largest number of examples.
  DenseNet(const std::vector<DenseLayer>& layers, const DenseKernels& kernels, size_t batch);

  // The caller writes the batch here before forward().
  const DensePlanes& input() const { return planes_.front(); }

  // Computes the scores of n examples. backward() applies the same dropout.
  void forward(std::span<const RowPlaces> weights, size_t n, const DenseDropout& dropout = {});
  // After forward(): the score of each class for example i.
  std::span<const float> scores(size_t i) const {
    return {planes_.back().begin(i), planes_.back().image()};
  }

  struct Outcome {
    double loss = 0;  // the sum over the examples
    double correct = 0;
  };
  // After forward(): evaluates the scores against the true classes.
  Outcome outcome(std::span<const uint8_t> labels) const;

  // Computes the gradients of the mean loss, after forward() with the same examples.
  Outcome backward(std::span<const RowPlaces> weights, std::span<const uint8_t> labels);
  // The same, but fully connected layers apply an SGD step directly to their weights, and set
  // updated[l]. REQUIRES: `weights` have a base address and a stride, not lists of pointers.
  Outcome backward_in_place(std::span<const RowPlaces> weights, std::span<const uint8_t> labels,
                            float rate, std::vector<bool>& updated);

  // The gradient of layer l, laid out in rows like its weights.
  const float* gradient(size_t l) const { return ops_[l]->gradient(); }
  // The L2 norm of the gradient of all layers, after backward().
  float gradient_norm() const;

 private:
  // Computes the outcome, and the gradient of the loss with respect to the scores.
  Outcome begin_backward(std::span<const uint8_t> labels);
  // Applies dropout to x, which is layer l's output for n examples, or that output's gradient.
  void drop(size_t l, float* x, size_t n) const;

  std::vector<DenseLayer> layers_;
  DenseDropout dropout_;  // of the last forward()
  std::vector<std::unique_ptr<DenseLayerOp>> ops_;
  std::vector<DensePlanes> planes_;  // the input, then the output of each layer
  // For each layer, an array with the gradient of its output. backward() allocates them.
  std::vector<Arena<float>> d_;
};

}  // namespace hemiola
