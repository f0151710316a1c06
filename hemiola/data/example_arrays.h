// Sparse examples as arrays in a safetensors file, for programs that have them in memory: nothing
// is printed or parsed, and each example may have a weight.
//
//   length  U32, by example: its entries       index  U32, by entry: from 0, rising in an example
//   label   F32, by example                    value  F32, by entry; without it all are 1
//   weight  F32, by example; without it all are 1
#pragma once

#include <string>

#include "hemiola/data/libsvm.h"

namespace hemiola {

struct WeightedExamples : SparseSplit {
  BigArray<float> weight;  // by training example; empty: all are 1

  template <class Fields>  // DataFields (data/packed.h)
  void fields(Fields& f) {
    SparseSplit::fields(f);
    f("weight", weight);
  }
};

inline bool holds_arrays(const std::string& path) { return path.ends_with(".safetensors"); }

// Adds the file's examples: about the share `tested` of them to the test set, where weights do not
// count. Throws UserError with file and example.
void read_example_arrays(const std::string& path, double tested, WeightedExamples& into);

}  // namespace hemiola
