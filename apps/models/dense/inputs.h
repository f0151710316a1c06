// How a saved neural network normalises its input features. A program that uses the exported
// weights must do the same.
#pragma once

#include <string>
#include <vector>

#include "hemiola/unstable/storage/model_reader.h"

namespace hemiola {

struct NetInput {
  std::string name;
  float mean = 0, deviation = 1;  // the net takes (value - mean) / standard deviation
};

// The inputs, in the order of the rows of the first layer's weight matrix. Empty if the model is
// not a net, or was trained on images.
std::vector<NetInput> net_inputs(const ModelReader& model);

}  // namespace hemiola
