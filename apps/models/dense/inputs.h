// Tells how a saved neural network (net) normalises its input features. A program that computes
// predictions from the net's exported weights must normalise them in the same way.
#pragma once

#include <string>
#include <vector>

#include "hemiola/storage/model_reader.h"

namespace hemiola {

struct NetInput {
  // The name of the feature, for example that of a column in the training data.
  std::string name;
  float mean = 0, deviation = 1;  // the net takes (value - mean) / standard deviation
};

// The inputs, in the order of the rows of the first layer's weight matrix. Empty if the model is
// not a net, or was trained on images.
std::vector<NetInput> net_inputs(const ModelReader& model);

}  // namespace hemiola
