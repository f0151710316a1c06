#include "models/dense/shape.h"

#include <fmt/format.h>

#include <string>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

constexpr uint32_t kWidestLayer = 65'536;

void check_width(const char* setting, uint32_t width) {
  if (width > 0 && width <= kWidestLayer) return;
  throw Error(fmt::format("dense: each number in {} must be between 1 and {}, not {}", setting,
                          kWidestLayer, width));
}

}  // namespace

std::vector<DenseLayer> dense_layers(const DenseImageShape& image,
                                     const std::vector<uint32_t>& filters,
                                     const std::vector<uint32_t>& hidden, uint32_t classes) {
  std::vector<DenseLayer> layers;
  DenseImageShape in = image;
  for (const uint32_t count : filters) {
    check_width("model.filters", count);
    if (in.height < 2 || in.width < 2) {
      throw Error(
          fmt::format("dense: images of {} x {} pixels are too small for the {} layers of "
                      "model.filters, because each layer halves the height and width",
                      image.height, image.width, filters.size()));
    }
    layers.push_back({DenseLayer::Kind::conv, in, count, true});
    in = layers.back().out();
  }
  for (const uint32_t count : hidden) {
    check_width("model.hidden", count);
    layers.push_back({DenseLayer::Kind::full, in, count, true});
    in = layers.back().out();
  }
  HEMIOLA_CHECK(classes > 0);
  layers.push_back({DenseLayer::Kind::full, in, classes, false});
  return layers;
}

}  // namespace hemiola
