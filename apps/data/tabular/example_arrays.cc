#include "data/tabular/example_arrays.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "data/hold_out.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/io/safetensors.h"

namespace hemiola {
namespace {

template <class T>
std::span<const T> array_in(const SafetensorsFile& file, const std::string& path,
                            const char* name) {
  if (!file.find(name)) return {};
  const auto bytes =
      file.data(file.tensor(name, std::is_integral_v<T> ? DType::u32 : DType::f32, 1));
  if (reinterpret_cast<uintptr_t>(bytes.data()) % sizeof(T) != 0) {
    throw Error(path + ": `" + name + "` must begin at a multiple of 4 bytes");
  }
  return {reinterpret_cast<const T*>(bytes.data()), bytes.size() / sizeof(T)};
}

template <class T>
uint64_t hash_of_array(const std::vector<T>& array) {
  return hash_of({reinterpret_cast<const char*>(array.data()), array.size() * sizeof(T)});
}

}  // namespace

ExampleRows::ExampleRows(const SparseExamples& set, std::span<const float> weight)
    : arrays_{{}, set.index, set.label, weight, set.value},
      offset_(set.offset),
      entries_(set.nonzeros()),
      features_(set.features) {
  const SparseExamples::Rows all[] = {{0, set.rows()}};
  if (set.on_disk()) set.check(all);
}

ExampleRows::ExampleRows(const ExampleArrays& arrays, const std::string& name)
    : arrays_(arrays), own_offset_(rows() + 1), offset_(own_offset_) {
  const size_t values = arrays.value.empty() ? arrays.wide_value.size() : arrays.value.size();
  const size_t indices = arrays.index.empty() ? arrays.wide_index.size() : arrays.index.size();
  const bool dense = arrays.length.empty() && indices == 0;
  const bool has_lengths = rows() > 0 && (dense || arrays.length.size() == rows());
  for (size_t row = 0; has_lengths && row < rows(); ++row) {
    own_offset_[row + 1] = entries_ += dense ? values / rows() : arrays.length[row];
  }
  if (!has_lengths || (!dense && entries_ != indices) || (values > 0 && values != entries_) ||
      (!weights().empty() && weights().size() != rows())) {
    throw Error(
        name +
        " needs a `length` and a `label` for each example and an `index` for each "
        "entry; if present, `weight` needs one number per example and `value` one per entry");
  }
  if (dense) count_dense();
  check(name);
}

void ExampleRows::count_dense() {
  std::vector<size_t> used(max_entries(0));
  keeps_zeros_.assign(used.size(), true);
  for (size_t row = 0; row < rows(); ++row) {
    for_entries(row, [&](uint32_t feature, float x) { used[feature] += x != 0; });
  }
  for (size_t f = 0; f < used.size(); ++f) {
    if (2 * used[f] <= rows()) keeps_zeros_[f] = false, entries_ -= rows() - used[f];
  }
}

void ExampleRows::check(const std::string& name) {
  for (size_t row = 0; row < rows(); ++row) {
    bool ascending = true, finite = std::isfinite(labels()[row]);
    uint64_t next = 0;
    for_entries(row, [&](uint64_t feature, float x) {
      ascending &= feature >= next, finite &= std::isfinite(x), next = feature + 1;
    });
    const float weight = weights().empty() ? 1 : weights()[row];
    const char* error = !ascending         ? "its indices must be strictly increasing"
                        : next > INT32_MAX ? "its indices must be below 2^31 - 1"
                        : !finite          ? "its label and values must be finite numbers"
                        : !std::isfinite(weight) || weight < 0 ? "its weight must be 0 or more"
                                                               : nullptr;
    if (error) throw Error(fmt::format("{}, example {}: {}", name, row, error));
    features_ = std::max(features_, static_cast<uint32_t>(next));
  }
}

void ExampleRows::add_to(WeightedExamples& into, double test_fraction) const {
  std::vector<uint32_t> features;
  std::vector<float> values;
  for (size_t row = 0; row < rows(); ++row, features.clear(), values.clear()) {
    for_entries(row, [&](uint32_t f, float x) { features.push_back(f), values.push_back(x); });
    if (arrays_.value.empty() && arrays_.wide_value.empty()) values.clear();
    const bool held_out =
        test_fraction >= 1 ||
        (test_fraction > 0 &&
         is_held_out(row, mix(hash_of_array(features), hash_of_array(values)), test_fraction));
    SparseExamples& to = held_out ? into.test : into.train;
    to.index.append(features), to.value.append(values);
    to.offset.push_back(to.index.size()), to.label.push_back(labels()[row]);
    if (!features.empty()) to.features = std::max(to.features, features.back() + 1);
    if (!held_out && !weights().empty()) into.weight.push_back(weights()[row]);
  }
}

void read_example_arrays(const std::string& path, double test_fraction, WeightedExamples& into) {
  const SafetensorsFile file(path);
  const auto integers = [&](const char* name) { return array_in<uint32_t>(file, path, name); };
  const auto floats = [&](const char* name) { return array_in<float>(file, path, name); };
  const ExampleArrays arrays{integers("length"), integers("index"), floats("label"),
                             floats("weight"), floats("value")};
  ExampleRows(arrays, path).add_to(into, test_fraction);
}

}  // namespace hemiola
