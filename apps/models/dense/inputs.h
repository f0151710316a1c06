// How a saved net scales what it reads, for programs that use its layers.
#pragma once

#include <string>
#include <vector>

#include "hemiola/storage/model_store.h"

namespace hemiola {

struct NetInput {
  std::string name;
  float mean = 0, deviation = 1;  // the net takes (value - mean) / deviation
};

// In the order of the first table's rows. Empty: no net, or one that learnt from images.
std::vector<NetInput> net_inputs(const ModelReader& model);

}  // namespace hemiola
