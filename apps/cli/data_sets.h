// The command `hemiola data NAME`, which writes an example data set. Some sets are synthetic, and
// the others are converted from the files of an installed Debian package.
#pragma once

#include <cstdint>
#include <string>

namespace hemiola {

// One line for each data set: its name and what it contains.
std::string data_sets_help();

struct DataSetOptions {
  std::string name;  // empty: list the data sets
  std::string out;   // the folder; empty: runs/NAME
  uint64_t seed = 1;
  double examples = 1e6;  // the number of examples to generate; only for synthetic sets
};

// Writes the data set to its folder and returns a text that tells the user what was written. Throws
// Error for an unknown name (and suggests the most similar one), or if the files to convert are not
// installed.
std::string make_data_set(const DataSetOptions& options);

}  // namespace hemiola
