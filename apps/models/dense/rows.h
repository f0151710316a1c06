// Fetches and updates the weights of a neural network. Layer l is table l.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/dense/kernels.h"
#include "models/dense/shape.h"

namespace hemiola {

// Thread safety: belongs to one worker.
class DenseRows {
 public:
  DenseRows(const std::vector<DenseLayer>& layers, Parameters& params);

  void prefetch(uint32_t steps);

  // The rows of each layer, valid for one step.
  std::span<const RowPlaces> fetch(Access access);

  // Whether each table is one array on this node whose rows need no locks, so that the matrix
  // product that computes a gradient may add it directly to the weights.
  bool can_update_in_place() const { return can_update_in_place_; }

  void update(size_t l, const float* gradient, const DenseKernels& kernels,
              const DenseStep& step) const;

 private:
  struct Fetched {
    TableId table;
    std::vector<Key> keys;
    std::vector<float*> at;
  };

  const std::vector<DenseLayer>& layers_;
  Parameters& params_;
  std::vector<RowPlaces> places_;  // by layer
  std::vector<Fetched> fetched_;   // for tables that are not entirely on this node
  bool can_update_in_place_ = true;
};

}  // namespace hemiola
