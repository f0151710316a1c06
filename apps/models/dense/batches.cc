#include "models/dense/batches.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "hemiola/core/random.h"
#include "hemiola/unstable/core/check.h"
#include "hemiola/unstable/kernels/vec.h"

namespace hemiola {

DenseScale DenseScale::of(std::span<const uint8_t> pixels, uint32_t channels) {
  HEMIOLA_CHECK(channels > 0 && pixels.size() % channels == 0);
  // The bytes are divided into lines of kLinePixels pixels. Each position in a line has its own
  // sums, so that the compiler can vectorise the inner loop.
  constexpr size_t kLinePixels = 64, kLines = 4096;  // the sum of kLines squares fits into 32 bits
  const size_t line = kLinePixels * channels, whole = pixels.size() / line * line;
  std::vector<uint64_t> sums(channels), square_sums(channels);
  for (size_t begin = 0; begin < whole; begin += kLines * line) {
    for (size_t part = 0; part < line; part += kLinePixels) {
      uint32_t lane_sums[kLinePixels] = {}, lane_squares[kLinePixels] = {};
      for (size_t at = begin + part; at < std::min(whole, begin + kLines * line); at += line) {
        for (size_t i = 0; i < kLinePixels; ++i) {
          const uint16_t x = pixels[at + i];
          lane_sums[i] += x, lane_squares[i] += static_cast<uint16_t>(x * x);
        }
      }
      for (size_t i = 0; i < kLinePixels; ++i) {
        sums[(part + i) % channels] += lane_sums[i],
            square_sums[(part + i) % channels] += lane_squares[i];
      }
    }
  }
  DenseScale scale;
  for (uint32_t c = 0; c < channels; ++c) {
    uint64_t exact_sum = sums[c], exact_squares = square_sums[c];
    for (size_t i = whole + c; i < pixels.size(); i += channels) {
      exact_sum += pixels[i], exact_squares += uint64_t{pixels[i]} * pixels[i];
    }
    const auto sum = static_cast<double>(exact_sum), squares = static_cast<double>(exact_squares);
    const double n = std::max(1.0, static_cast<double>(pixels.size() / channels));
    const double deviation = std::sqrt(std::max(0.0, squares / n - sum / n * (sum / n)));
    scale.mean.push_back(static_cast<float>(sum / n));
    scale.deviation.push_back(deviation > 0 ? static_cast<float>(deviation) : 1);
  }
  return scale;
}

DenseBatches::DenseBatches(const DenseImages& images, const DenseImageShape& shape,
                           const DenseScale& scale, const DenseAugmentation& augmentation)
    : DenseExamples(images.labels),
      images_(images),
      shape_(shape),
      augmentation_(augmentation),
      kernels_(kernels_for<DenseKernels>()) {
  HEMIOLA_CHECK(images.pixels.size() == images.size() * shape.values());
  for (uint32_t i = 0; i < shape.width * shape.channels; ++i) {
    mean_.push_back(scale.mean[i % shape.channels]);
    scale_.push_back(1 / scale.deviation[i % shape.channels]);
  }
}

DenseBatches::Transform DenseBatches::draw_transform(uint64_t seed) const {
  if (augmentation_.shift == 0 && !augmentation_.flip) return {};
  Random random(seed);
  const auto max_shift = static_cast<int32_t>(augmentation_.shift);
  const auto draw = [&] {
    return static_cast<int32_t>(random.below(2 * augmentation_.shift + 1)) - max_shift;
  };
  Transform transform;
  transform.right = draw();
  transform.down = draw();
  transform.flip = augmentation_.flip && random.chance(0.5);
  return transform;
}

void DenseBatches::put(size_t image, std::optional<uint64_t> seed, size_t i,
                       const DensePlanes& to) const {
  const Transform transform = seed ? draw_transform(*seed) : Transform();
  const auto height = static_cast<int32_t>(shape_.height);
  const auto width = static_cast<int32_t>(shape_.width);
  const size_t channels = shape_.channels, values = shape_.width * channels;
  const auto first = static_cast<size_t>(std::clamp(transform.right, 0, width));
  const auto last = static_cast<size_t>(std::clamp(width + transform.right, 0, width));
  const uint8_t* pixels = images_.pixels.data() + image * shape_.values();
  for (size_t at = 0; at < shape_.values(); at += 64) __builtin_prefetch(pixels + at);
  std::vector<uint8_t> mirrored(transform.flip ? values : 0);
  for (int32_t y = 0; y < height; ++y) {
    float* row = to.row(i, static_cast<size_t>(y));
    const int32_t source = y - transform.down;
    if (source < 0 || source >= height || first >= last) {
      std::fill(row, row + values, 0.f);
      continue;
    }
    const uint8_t* from = pixels + static_cast<size_t>(source) * values;
    if (transform.flip) {
      for (size_t x = 0; x < shape_.width; ++x) {
        std::copy_n(from + (shape_.width - 1 - x) * channels, channels, &mirrored[x * channels]);
      }
      from = mirrored.data();
    }
    std::fill(row, row + first * channels, 0.f);
    std::fill(row + last * channels, row + values, 0.f);
    from += (static_cast<int32_t>(first) - transform.right) * static_cast<int32_t>(channels);
    kernels_.normalise(from, mean_.data(), scale_.data(), (last - first) * channels,
                       row + first * channels);
  }
}

}  // namespace hemiola
