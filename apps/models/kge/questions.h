// Computes the vector of a question, such as (head, relation, ?), from its entity and its relation
// (see kge.h), and propagates its gradient back to these two rows.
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
  // Computes the gradient of a relation's row; d_row may be d_relation.
  void gather(const float* relation, const float* d_relation, float* d_row) const;

 private:
  // With reciprocal relations, questions about heads are asked like those about tails.
  bool forward(KgeSide side) const { return side == KgeSide::tail || shape_.reciprocal; }
  void rescal_backward(bool forward, const float* from, const float* relation, const float* dq,
                       float* d_from, float* d_relation) const;

  const KgeShape& shape_;
  const KgeKernels& kernels_;
};

}  // namespace hemiola
