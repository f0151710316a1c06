// Trains knowledge graph embeddings (KGE) on (head, relation, tail) triples. A triple gives two
// *questions*, (head, relation, ?) and (?, relation, tail). This class implements the mode
// KgeSharing::own, in which each question has its own negatives (randomly drawn wrong answers)
// instead of sharing them with the whole batch. It updates the rows (the embeddings of entities and
// relations) in place after each triple, like stochastic gradient descent with batches of one. A
// batch only determines which rows are fetched together from `params`, the store of all parameters.
#pragma once

#include "models/kge/batch.h"

namespace hemiola {

class KgeOwnTrainer : public KgeTrainer {
 public:
  // `shape` has the kind of model and the sizes of its rows, and `kernels` the vectorised functions
  // for scores, gradients and updates.
  KgeOwnTrainer(const KgeShape& shape, const KgeOptions& options, const KgeKernels& kernels);
  // Returns the sum of the losses of the batch.
  double train(const KgeBatch& batch, Parameters& params) override;

 private:
  // Pointers to the embedding rows of one triple. The *side* of a question is the entity that it
  // asks for: the tail (index 0) or the head (index 1).
  struct Places {
    float* entity[2] = {};              // of head and tail
    float* relation[2] = {};            // by side; equal unless inverse relations have own rows
    float* const* negatives = nullptr;  // for the question about the tail, then for the head
  };

  // Fetches the batch's rows into entity_rows_ and relation_rows_.
  void find_rows(const KgeBatch& batch, Parameters& params);
  Places places(size_t triple) const;
  // Prefetches the rows of the entities and negatives of a triple into the CPU cache.
  void prefetch(size_t triple) const;
  // These return the loss of a triple and of one of its questions. `seed` is for dropout, and
  // `latches` are the locks that guard the rows.
  double train_one(const KgeBatch& batch, size_t triple, Parameters& params);
  double train_side(KgeSide side, const Places& at, unsigned seed, Latches& latches);
  // Updates the rows of the current question's negatives, and adds their contribution to the
  // gradient of the question's vector (dq_).
  void step_negatives(float* const* rows, Latches& latches);
  void update(float* row, float* gradient, const KgeUpdate& step, Latches& latches);

  // The number of triples in the current batch.
  size_t triples_ = 0;
  // The learning rate and the weights of the regularisation penalties for each kind of row.
  KgeUpdate entity_step_, negative_step_, relation_step_;
  std::vector<Key> entity_keys_, relation_keys_;
  std::vector<float*> entity_rows_, relation_rows_;
  // Buffers for the current question. scores_ has the negatives' scores, and weights_ the loss's
  // derivatives with respect to them. q_ is the question's vector, which combines the given entity
  // and the relation, and against which answers are scored. dq_ is its gradient, and d_row_ the
  // gradient of one negative. expanded_ is only for the model RotatE, and holds the relation with
  // its angles expanded to complex numbers.
  std::vector<float> scores_, weights_, q_, dq_, d_row_, expanded_;
  // The gradients of the rows in Places.
  std::vector<float> d_entity_[2], d_relation_[2];
};

}  // namespace hemiola
