#include "models/dense/examples.h"

#include "hemiola/core/random.h"
#include "models/shuffled_order.h"

namespace hemiola {

void DenseExamples::fill(size_t first, std::span<uint8_t> labels, const DensePlanes& to) const {
  for (size_t i = 0; i < labels.size(); ++i) {
    labels[i] = labels_[first + i];
    put(first + i, {}, i, to);
  }
}

void DenseExamples::fill_shuffled(uint64_t seed, uint32_t epoch, size_t first,
                                  std::span<uint8_t> labels, const DensePlanes& to) const {
  const ShuffledOrder order(size(), seed, epoch);
  for (size_t i = 0; i < labels.size(); ++i) {
    const size_t example = order[first + i];
    labels[i] = labels_[example];
    put(example, mix(seed, epoch, example), i, to);
  }
}

}  // namespace hemiola
