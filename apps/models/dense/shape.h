// The layers of a neural net: sizes of their inputs and outputs.
#pragma once

#include <cstdint>
#include <vector>

namespace hemiola {

struct DenseImageShape {
  uint32_t height = 0;
  uint32_t width = 0;
  uint32_t channels = 0;

  uint32_t values() const { return height * width * channels; }
};

// A `full` layer is fully connected. A `conv` layer applies filters to 5 x 5 pixels of an image
// surrounded by zeros, then relu and 2 x 2 max pooling, which halves height and width (rounded
// down). Each layer has one table of parameters: a row of `outputs` floats for each input, then a
// row of biases. The inputs of a filter are ordered by row, column and channel of the patch.
struct DenseLayer {
  enum class Kind : uint8_t { full, conv };
  static constexpr uint32_t kSide = 5;
  static constexpr uint32_t kAround = 2;  // how far a filter reaches beyond its centre

  Kind kind = Kind::full;
  DenseImageShape in;  // a full layer takes the values as a list
  uint32_t outputs = 0;
  bool relu = true;  // negative outputs become 0; conv: always

  uint32_t inputs() const { return kind == Kind::conv ? kSide * kSide * in.channels : in.values(); }
  uint32_t rows() const { return inputs() + 1; }
  DenseImageShape out() const {
    if (kind == Kind::full) return {1, 1, outputs};
    return {in.height / 2, in.width / 2, outputs};
  }
};

// Returns a convolution for each entry of `filters`, then a fully connected layer for each entry of
// `hidden`, then the output layer. Each entry is its layer's number of filters or outputs. Throws
// Error if the image is too small, or a number is 0 or too large.
std::vector<DenseLayer> dense_layers(const DenseImageShape& image,
                                     const std::vector<uint32_t>& filters,
                                     const std::vector<uint32_t>& hidden, uint32_t classes);

}  // namespace hemiola
