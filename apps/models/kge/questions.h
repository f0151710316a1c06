// In knowledge-graph embeddings (kge.h), a *question* is a query such as (head, relation, ?). This
// computes its vector from the rows (embeddings) of its entity and its relation, and propagates its
// gradient back to these two rows.
#pragma once

#include "models/kge/kernels.h"
#include "models/kge/shape.h"

namespace hemiola {

// All relations here are in *spread form*, which spread() makes. It differs from the stored row
// only under RotatE, whose angles become complex numbers.
class KgeQuestions {
 public:
  KgeQuestions(const KgeShape& shape, const KgeKernels& kernels)
      : shape_(shape), kernels_(kernels) {}

  // Computes the question vector q. `from` is the head if the question asks for the tail, and the
  // tail otherwise.
  void ask(KgeSide side, const float* from, const float* relation, float* q) const;
  // Adds to the gradients of `from` and of the spread relation.
  void backward(KgeSide side, const float* from, const float* relation, const float* dq,
                float* d_from, float* d_relation) const;

  bool spreads() const { return shape_.scorer == KgeScorer::rotate; }
  void spread(const float* row, float* relation) const;
  // Converts the gradient of a spread relation into that of its stored row; d_row may be
  // d_relation.
  void gather(const float* relation, const float* d_relation, float* d_row) const;

 private:
  // Whether the relation is applied from head to tail. With `reciprocal`, that is also so for
  // questions about heads, because each relation has a separate row for its inverse.
  bool forward(KgeSide side) const { return side == KgeSide::tail || shape_.reciprocal; }
  void rescal_backward(bool forward, const float* from, const float* relation, const float* dq,
                       float* d_from, float* d_relation) const;

  const KgeShape& shape_;
  const KgeKernels& kernels_;
};

}  // namespace hemiola
