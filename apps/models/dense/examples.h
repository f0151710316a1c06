// Supplies the examples for a neural network batch by batch. A batch is a pure function of the
// seed, the epoch and its position in the epoch, so any worker can make it.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "models/dense/layer.h"

namespace hemiola {

class DenseExamples {
 public:
  // `labels` must outlive this object.
  explicit DenseExamples(std::span<const uint8_t> labels) : labels_(labels) {}
  virtual ~DenseExamples() = default;

  size_t size() const { return labels_.size(); }

  // Writes examples first .. first + labels.size() - 1, in stored order.
  void fill(size_t first, std::span<uint8_t> labels, const DensePlanes& to) const;

  // Like fill(), but in the epoch's shuffled order, and augmented.
  void fill_shuffled(uint64_t seed, uint32_t epoch, size_t first, std::span<uint8_t> labels,
                     const DensePlanes& to) const;

 protected:
  // Writes an example to position i of the batch. Without a seed it is not augmented.
  virtual void put(size_t example, std::optional<uint64_t> seed, size_t i,
                   const DensePlanes& to) const = 0;

 private:
  std::span<const uint8_t> labels_;
};

}  // namespace hemiola
