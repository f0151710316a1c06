// Gives access to the weights of all layers of a neural network, whether they are on this node or
// must be fetched from others, and updates them.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/dense/kernels.h"
#include "models/dense/shape.h"

namespace hemiola {

// The weights of layer l are the rows of parameter table l. Thread safety: belongs to one worker.
class DenseRows {
 public:
  DenseRows(const std::vector<DenseLayer>& layers, Parameters& params);

  // Tells the engine that the next `steps` steps need all rows, so that it can fetch them early.
  void prefetch(uint32_t steps);

  // For each layer, the addresses of its rows, valid for one training step.
  std::span<const RowPlaces> fetch(Access access);

  // Whether all rows are on this node and need no latches (the locks of single rows), so that a
  // matrix product may update them in place.
  bool plain() const { return plain_; }

  // Updates layer l by its gradient, which has a row for each weight row, with one float for each
  // output of the layer.
  void update(size_t l, const float* gradient, const DenseKernels& kernels,
              const DenseStep& step) const;

 private:
  struct Fetched {
    TableId table;
    std::vector<Key> keys;
    std::vector<float*> at;  // the address of each key's row
  };

  const std::vector<DenseLayer>& layers_;
  Parameters& params_;
  std::vector<RowPlaces> places_;
  std::vector<Fetched> fetched_;  // for tables that are not entirely on this node
  bool plain_ = true;
};

}  // namespace hemiola
