// `hemiola data NAME`: writes an example data set, synthetic or converted from a Debian package.
#pragma once

#include <cstdint>
#include <string>

namespace hemiola {

std::string data_sets_help();

struct DataSetOptions {
  std::string name;  // empty: list the data sets
  std::string out;   // the folder; empty: runs/NAME
  uint64_t seed = 1;
  double examples = 1e6;  // only for synthetic sets
};

// Returns a message for the user. Throws Error if the name is unknown or the package is missing.
std::string make_data_set(const DataSetOptions& options);

}  // namespace hemiola
