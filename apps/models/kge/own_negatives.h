// The trainer for KgeSharing::own, where each question has its own negatives. It updates the rows
// in place after each triple, so a batch only determines which rows are fetched together.
#pragma once

#include "models/kge/batch.h"

namespace hemiola {

class KgeOwnTrainer : public KgeTrainer {
 public:
  KgeOwnTrainer(const KgeShape& shape, const KgeOptions& options, const KgeKernels& kernels);
  double train(const KgeBatch& batch, Parameters& params) override;

 private:
  // The rows of one triple. Side 0 asks for the tail, and side 1 for the head.
  struct Places {
    float* entity[2] = {};              // of head and tail
    float* relation[2] = {};            // by side; equal unless inverse relations have own rows
    float* const* negatives = nullptr;  // for the question about the tail, then for the head
  };

  void find_rows(const KgeBatch& batch, Parameters& params);
  Places places(size_t triple) const;
  // Prefetches into the CPU cache.
  void prefetch(size_t triple) const;
  // These return the loss. `seed` is for dropout.
  double train_one(const KgeBatch& batch, size_t triple, Parameters& params);
  double train_side(KgeSide side, const Places& at, unsigned seed, Latches& latches);
  // Updates the current question's negatives, and adds their contribution to dq_.
  void step_negatives(float* const* rows, Latches& latches);
  void update(float* row, float* gradient, const KgeUpdate& step, Latches& latches);

  // The number of triples in the current batch.
  size_t triples_ = 0;
  KgeUpdate entity_step_, negative_step_, relation_step_;
  std::vector<Key> entity_keys_, relation_keys_;
  std::vector<float*> entity_rows_, relation_rows_;
  // Buffers for the current question. weights_ has the loss's derivatives with respect to scores_,
  // and d_row_ the gradient of one negative.
  std::vector<float> scores_, weights_, q_, dq_, d_row_, expanded_;
  // The gradients of the rows in Places.
  std::vector<float> d_entity_[2], d_relation_[2];
};

}  // namespace hemiola
