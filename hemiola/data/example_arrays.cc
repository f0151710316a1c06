#include "hemiola/data/example_arrays.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>

#include "hemiola/core/check.h"
#include "hemiola/data/files/safetensors.h"
#include "hemiola/data/hold_out.h"

namespace hemiola {
namespace {

template <class T>
std::span<const T> array_in(const SafetensorsFile& file, const std::string& path,
                            const char* name) {
  if (!file.find(name)) return {};
  const auto bytes =
      file.data(file.tensor(name, std::is_integral_v<T> ? DType::u32 : DType::f32, 1));
  if (reinterpret_cast<uintptr_t>(bytes.data()) % sizeof(T) != 0) {
    throw UserError(path + ": `" + name + "` must begin at a multiple of 4 bytes");
  }
  return {reinterpret_cast<const T*>(bytes.data()), bytes.size() / sizeof(T)};
}

template <class T>
uint64_t hash_of_array(std::span<const T> array) {
  return hash_of({reinterpret_cast<const char*>(array.data()), array.size_bytes()});
}

}  // namespace

void read_example_arrays(const std::string& path, double tested, WeightedExamples& into) {
  const SafetensorsFile file(path);
  const auto length = array_in<uint32_t>(file, path, "length"),
             index = array_in<uint32_t>(file, path, "index");
  const auto label = array_in<float>(file, path, "label"),
             value = array_in<float>(file, path, "value"),
             weight = array_in<float>(file, path, "weight");
  if (label.empty() || length.size() != label.size() ||
      std::accumulate(length.begin(), length.end(), uint64_t{0}) != index.size() ||
      (!value.empty() && value.size() != index.size()) ||
      (!weight.empty() && weight.size() != label.size())) {
    throw UserError(path +
                    " needs a `length` and a `label` for each example and an `index` for each "
                    "entry; `weight` and `value`, if they are there, likewise");
  }
  const auto finite = [](float x) { return std::isfinite(x); };
  for (size_t row = 0, at = 0; row < label.size(); at += length[row++]) {
    const auto require = [&](bool holds, const char* what) {
      if (!holds) throw UserError(path + ", example " + std::to_string(row) + ": " + what);
    };
    const auto features = index.subspan(at, length[row]);
    const auto values = value.empty() ? value : value.subspan(at, length[row]);
    require(std::ranges::adjacent_find(features, std::greater_equal()) == features.end(),
            "its indices must rise");
    require(features.empty() || features.back() < INT32_MAX, "its indices must be below 2^31 - 1");
    require(finite(label[row]) && std::ranges::all_of(values, finite),
            "its label and values must be finite numbers");
    require(weight.empty() || (finite(weight[row]) && weight[row] >= 0),
            "its weight must be 0 or more");
    const bool held =
        tested >= 1 ||
        (tested > 0 &&
         is_held_out(row, mix(hash_of_array(features), hash_of_array(values)), tested));
    SparseExamples& to = held ? into.test : into.train;
    to.index.append(features), to.value.append(values);
    to.offset.push_back(to.index.size()), to.label.push_back(label[row]);
    if (!features.empty()) to.features = std::max(to.features, features.back() + 1);
    if (!held && !weight.empty()) into.weight.push_back(weight[row]);
  }
}

}  // namespace hemiola
