// The training set of a Lasso regression in column-major form, because its solver, coordinate
// descent, reads one feature at a time.
#pragma once

#include <cstdint>
#include <span>

#include "data/tabular/libsvm.h"

namespace hemiola {

// A feature's column is a slice of the array `value`. A matching slice of the array `example` says
// to which examples the values belong. If at least half of the examples have the feature, its
// column is dense instead: it has a value for every example, and nothing in `example`. A BigArray
// is a vector that may be stored in a memory-mapped file.
struct FeatureColumns {
  uint32_t examples = 0;
  // By feature: where its column starts in `value` and in `example`. A last entry marks the end.
  BigArray<uint64_t> first_value, first_example;
  BigArray<float> value;
  BigArray<uint32_t> example;
  BigArray<double> mean, variance;    // by feature; a constant feature's variance is exactly 0
  BigArray<double> label_covariance;  // by feature: its covariance with the label

  // Fills the columns by transposing `rows`, a sparse matrix with one row for each example. `run`
  // executes the parts of this work, possibly in parallel; the default executes them one after the
  // other. REQUIRES: this object is empty. Throws Error for 2^32 examples or more.
  void fill(const SparseExamples& rows, const Runner& run = run_sequentially);

  uint32_t features() const { return static_cast<uint32_t>(mean.size()); }

  // Calls use(example, value) for each entry of the feature's column, in order.
  template <class Use>
  void each(uint32_t feature, Use use) const {
    const float* x = value.data() + first_value[feature];
    const uint32_t* at = example.data() + first_example[feature];
    const size_t n = length(feature);
    if (n == examples) {
      for (size_t i = 0; i < n; ++i) use(i, double{x[i]});
    } else {
      for (size_t i = 0; i < n; ++i) use(size_t{at[i]}, double{x[i]});
    }
  }

  // dot() and add() subtract centre() from the values, so that they lose no precision if the values
  // are far from 0. It is the mean for a dense column, and 0 for any other. centred_mean() is the
  // mean of the column after this subtraction.
  double centre(uint32_t feature) const { return length(feature) == examples ? mean[feature] : 0; }
  double centred_mean(uint32_t feature) const { return mean[feature] - centre(feature); }

  // dot() returns the dot product of the feature's column with `with`, and add() adds the column,
  // multiplied by `times`, to `to`. Both vectors have a number for each example. Results do not
  // depend on the instruction set.
  double dot(uint32_t feature, std::span<const double> with) const;
  void add(uint32_t feature, double times, std::span<double> to) const;

  template <class Fields>  // lists the fields for saving and loading (data/cache/data_cache.h)
  void fields(Fields& f) {
    f("examples", examples), f("first_value", first_value), f("first_example", first_example);
    f("value", value), f("example", example);
    f("mean", mean), f("variance", variance), f("with_label", label_covariance);
  }

 private:
  size_t length(uint32_t feature) const { return first_value[feature + 1] - first_value[feature]; }
  // Computes `mean`, `variance` and `label_covariance`.
  void compute_statistics(const BigArray<float>& labels, const Runner& run);
};

}  // namespace hemiola
