// Gives access to the weights of all layers of a neural network, whether they are on this node or
// must be fetched from others, and updates them.
#pragma once

#include <span>
#include <vector>

#include "hemiola/core/parameters.h"
#include "models/dense/kernels.h"
#include "models/dense/shape.h"

namespace hemiola {

// The weights of layer l are the rows of table l, a matrix of parameters that may be spread over
// the nodes. The table has one row for each input of the layer, and one for the biases. `params` is
// the interface of a worker (a training thread) to the tables. "Dense" is the name of Hemiola's
// neural network model.
// Thread safety: belongs to one worker.
class DenseRows {
 public:
  // `layers` says whether each layer is fully connected or convolutional, and gives its sizes.
  DenseRows(const std::vector<DenseLayer>& layers, Parameters& params);

  // Announces that the next `steps` training steps need all rows, so that they can be fetched
  // early.
  void prefetch(uint32_t steps);

  // For each layer, the addresses of its rows, valid for one training step. `access` says whether
  // the worker only reads them or also changes them.
  std::span<const RowPlaces> fetch(Access access);

  // Whether each table is one array on this node whose rows need no locks, so that the matrix
  // product that computes a gradient may add it directly to the weights.
  bool can_update_in_place() const { return can_update_in_place_; }

  // Updates layer l by its gradient, which has a row for each weight row, with one float for each
  // output of the layer. `kernels` are the vectorised routines for this CPU, and `step` has the
  // optimiser and its settings, such as the learning rate.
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
  std::vector<RowPlaces> places_;  // by layer: the addresses of its rows
  std::vector<Fetched> fetched_;   // for tables that are not entirely on this node
  bool can_update_in_place_ = true;
};

}  // namespace hemiola
