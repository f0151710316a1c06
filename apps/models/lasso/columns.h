// The Lasso's training set in column-major form, for coordinate descent.
#pragma once

#include <cstdint>
#include <span>

#include "data/tabular/libsvm.h"

namespace hemiola {

// A column is a slice of `value` and a matching slice of `example`. If at least half of the
// examples have the feature, it is dense instead, with a value for every example and nothing in
// `example`.
struct FeatureColumns {
  uint32_t examples = 0;
  // By feature: where its column starts in `value` and in `example`. A last entry marks the end.
  BigArray<uint64_t> first_value, first_example;
  BigArray<float> value;
  BigArray<uint32_t> example;
  BigArray<double> mean, variance;    // by feature; a constant feature's variance is exactly 0
  BigArray<double> label_covariance;  // by feature: its covariance with the label

  // Transposes `rows`. Throws Error for 2^32 examples or more. REQUIRES: this object is empty.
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

  // dot() and add() subtract this from the values, so that values far from 0 lose no precision.
  double centre(uint32_t feature) const { return length(feature) == examples ? mean[feature] : 0; }
  double centred_mean(uint32_t feature) const { return mean[feature] - centre(feature); }

  // `with` and `to` have a number for each example. Results do not depend on the instruction set.
  double dot(uint32_t feature, std::span<const double> with) const;
  void add(uint32_t feature, double times, std::span<double> to) const;

  template <class Fields>
  void fields(Fields& f) {
    f("examples", examples), f("first_value", first_value), f("first_example", first_example);
    f("value", value), f("example", example);
    f("mean", mean), f("variance", variance), f("with_label", label_covariance);
  }

 private:
  size_t length(uint32_t feature) const { return first_value[feature + 1] - first_value[feature]; }
  void compute_statistics(const BigArray<float>& labels, const Runner& run);
};

}  // namespace hemiola
