// How a saved neural network (net) normalises its inputs, for other programs that use its exported
// layers.
#pragma once

#include <string>
#include <vector>

#include "hemiola/storage/model_reader.h"

namespace hemiola {

struct NetInput {
  std::string name;
  float mean = 0, deviation = 1;  // the net takes (value - mean) / deviation
};

// The inputs, in the order of the rows of the first layer's weight matrix. Empty if the model is
// not a net, or was trained on images.
std::vector<NetInput> net_inputs(const ModelReader& model);

}  // namespace hemiola
