// Examples as arrays, in a program's memory or in a safetensors file: nothing is printed or parsed,
// and each example may have a weight.
//
//   length  U32, by example: its entries       index  U32, by entry: from 0, rising in an example
//   label   F32, by example                    value  F32, by entry; without it all are 1
//   weight  F32, by example; without it all are 1
//
// Without `length` and `index`, `value` is a dense matrix with a row for each example.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "data/tabular/libsvm.h"

namespace hemiola {

struct WeightedExamples : SparseSplit {
  BigArray<float> weight;  // by training example; empty: all are 1

  template <class Fields>  // DataFields (data/cache/data_cache.h)
  void fields(Fields& f) {
    SparseSplit::fields(f);
    f("weight", weight);
  }
};

struct ExampleArrays {
  std::span<const uint32_t> length, index;
  std::span<const float> label, weight, value;
  std::span<const double> wide_value;    // instead of `value`
  std::span<const uint64_t> wide_index;  // instead of `index`; each is below 2^32
};

// Reads examples where they lie.
class ExampleRows {
 public:
  explicit ExampleRows(const SparseExamples& set, std::span<const float> weight = {});
  // Throws Error with `name` and the example.
  ExampleRows(const ExampleArrays& arrays, const std::string& name);
  ExampleRows(ExampleRows&&) = default;

  size_t rows() const { return arrays_.label.size(); }
  size_t entries() const { return entries_; }
  uint32_t features() const { return features_; }
  std::span<const float> labels() const { return arrays_.label; }
  std::span<const float> weights() const { return arrays_.weight; }
  size_t most_entries(size_t row) const { return offset_[row + 1] - offset_[row]; }

  // Calls take(feature, value). In a dense matrix only columns with few zeros keep these.
  template <class Take>
  [[gnu::always_inline]] void for_entries(size_t row, Take&& take) const {
    const uint32_t* const index = arrays_.index.empty() ? nullptr : arrays_.index.data();
    const uint64_t* const far = arrays_.wide_index.empty() ? nullptr : arrays_.wide_index.data();
    const float* const value = arrays_.value.empty() ? nullptr : arrays_.value.data();
    const double* const wide = arrays_.wide_value.empty() ? nullptr : arrays_.wide_value.data();
    for (uint64_t begin = offset_[row], end = offset_[row + 1], i = begin; i < end; ++i) {
      const float x = value ? value[i] : wide ? static_cast<float>(wide[i]) : 1;
      const uint32_t feature = index ? index[i] : static_cast<uint32_t>(far ? far[i] : i - begin);
      if (index || far || keeps_zeros_[feature] || x != 0) take(feature, x);
    }
  }

  // Copies them: about the share `tested` to the test set, where weights do not count.
  void add_to(WeightedExamples& into, double tested) const;

 private:
  void check(const std::string& name);
  void count_dense();

  ExampleArrays arrays_;
  std::vector<uint64_t> own_offset_;
  std::span<const uint64_t> offset_;
  std::vector<uint8_t> keeps_zeros_;  // by column of a dense matrix
  size_t entries_ = 0;
  uint32_t features_ = 0;
};

inline bool holds_arrays(const std::string& path) { return path.ends_with(".safetensors"); }

// Adds the file's examples, as add_to() does. Throws Error with file and example.
void read_example_arrays(const std::string& path, double tested, WeightedExamples& into);

}  // namespace hemiola
