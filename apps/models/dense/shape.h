// The layers of the neural network, and the sizes of their inputs and outputs.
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

// A `conv` layer applies 5 x 5 filters to a zero-padded image, then relu and 2 x 2 max pooling,
// which rounds sizes down. A layer's table has a row of `outputs` floats for each input, then a row
// of biases. The inputs of a filter are ordered by row, column and channel of the patch.
struct DenseLayer {
  enum class Kind : uint8_t { full, conv };
  static constexpr uint32_t kSide = 5;     // the height and width of a filter
  static constexpr uint32_t kPadding = 2;  // how far a filter reaches beyond its centre

  Kind kind = Kind::full;
  DenseImageShape in;    // the shape of the input, which a full layer flattens
  uint32_t outputs = 0;  // the number of output units, or of filters
  bool relu = true;      // always true in a conv layer

  uint32_t inputs() const { return kind == Kind::conv ? kSide * kSide * in.channels : in.values(); }
  uint32_t rows() const { return inputs() + 1; }
  DenseImageShape out() const {
    if (kind == Kind::full) return {1, 1, outputs};
    return {in.height / 2, in.width / 2, outputs};
  }
};

// Returns the convolutions, the hidden layers and the output layer. Throws Error if pooling would
// leave no pixels, or if an entry is not between 1 and 65,536. REQUIRES: `classes` is positive.
std::vector<DenseLayer> dense_layers(const DenseImageShape& image,
                                     const std::vector<uint32_t>& filters,
                                     const std::vector<uint32_t>& hidden, uint32_t classes);

}  // namespace hemiola
