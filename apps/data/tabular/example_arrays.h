// Training examples as arrays, in the caller's memory or in a safetensors file:
//
//   length  U32, one per example: its number of entries
//   label   F32, one per example
//   weight  F32, one per example; if it is absent, all weights are 1
//   index   U32, one per entry: the feature, from 0 and ascending within an example
//   value   F32, one per entry; if it is absent, all values are 1
//
// Without `length` and `index`, `value` is a dense matrix with a row for each example.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "data/tabular/libsvm.h"

namespace hemiola {

struct WeightedExamples : SparseSplit {
  BigArray<float> weight;  // one per training example; empty if all are 1

  template <class Fields>
  void fields(Fields& f) {
    SparseSplit::fields(f);
    f("weight", weight);
  }
};

// An absent array is empty.
struct ExampleArrays {
  std::span<const uint32_t> length, index;
  std::span<const float> label, weight, value;
  std::span<const double> wide_value;    // instead of `value`
  std::span<const uint64_t> wide_index;  // instead of `index`; each is below 2^32
};

// A view of examples, which does not copy them.
class ExampleRows {
 public:
  explicit ExampleRows(const SparseExamples& set, std::span<const float> weight = {});
  // Throws an Error that includes `name` if an example is invalid.
  ExampleRows(const ExampleArrays& arrays, const std::string& name);
  ExampleRows(ExampleRows&&) = default;

  size_t rows() const { return arrays_.label.size(); }
  size_t entries() const { return entries_; }
  uint32_t features() const { return features_; }
  std::span<const float> labels() const { return arrays_.label; }
  std::span<const float> weights() const { return arrays_.weight; }
  size_t max_entries(size_t row) const { return offset_[row + 1] - offset_[row]; }

  // Calls take(feature, value) for each entry of a row. In a dense matrix, zeros are skipped in the
  // columns in which at least half of the values are zero.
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

  // About `test_fraction` of the examples, chosen by a hash, go to the test set, without weights.
  void add_to(WeightedExamples& into, double test_fraction) const;

 private:
  void check(const std::string& name);
  void count_dense();  // fills keeps_zeros_, and subtracts the skipped zeros from entries_

  ExampleArrays arrays_;
  std::vector<uint64_t> own_offset_;  // storage for offset_, if it had to be computed
  std::span<const uint64_t> offset_;  // where each row's entries begin, then the end
  std::vector<uint8_t> keeps_zeros_;  // by column of a dense matrix
  size_t entries_ = 0;
  uint32_t features_ = 0;
};

inline bool holds_arrays(const std::string& path) { return path.ends_with(".safetensors"); }

// Adds the file's examples, as add_to() does. Throws Error if one is invalid.
void read_example_arrays(const std::string& path, double test_fraction, WeightedExamples& into);

}  // namespace hemiola
